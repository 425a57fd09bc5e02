import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { test } from 'node:test'
import { requireOpenPort } from '../../../../agent/distributions/sidecar/port-probe.ts'

// The node's own dial would wait for that epmd, and then join the peer without the check of its members.
test('a peer is not dialled while its epmd accepts a connection and does not respond', async (t) => {
  const epmd = createServer((socket) => socket.on('error', () => undefined).resume()).listen(0, '127.0.0.1')
  t.after(() => epmd.close())
  await once(epmd, 'listening')
  const options = {
    self: 'a@127.0.0.1',
    epmdPort: epmd.address().port,
    hasCustomEpmd: async () => false,
    signal: new AbortController().signal,
  }
  const expected = { code: 'epmd_unreachable', message: /no response within/ }
  await assert.rejects(requireOpenPort('b@127.0.0.1', options), expected)
})
