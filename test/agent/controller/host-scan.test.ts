import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_SCAN, scanHost } from '../../../agent/controller/names/host-scan.ts'
import { flagsOf } from '../../../beam/handshake-message.ts'

/** What a scan says about a private address whose node has this name, if `hosts` allows only private addresses. */
async function problemWith(name: string): Promise<string> {
  const { problems } = await scanHost('10.0.0.5', NO_SCAN, {
    ports: { node: 9100 },
    probe: async () => ({ name, flags: flagsOf({ hidden: false }), creation: 1 }),
    checkBalancer: async () => undefined,
    isOnlyAddress: false,
    dialable: { hosts: ['10.0.0.0/8'] },
    isWanted: () => true,
    isConnected: () => false,
    needsProof: () => false,
    maxWaitMs: 0,
    cookie: () => 'cookie',
    now: () => 0,
    signal: new AbortController().signal,
  })
  return problems[0].message
}

test('a node outside hosts needs an entry there, or the naming script if it is named after its container', async () => {
  assert.match(await problemWith('shop@web-1'), /web-1 is outside .* Add it to hosts/)
  const message = await problemWith('shop@3f2a9c1b7d4e')
  assert.match(message, /3f2a9c1b7d4e is outside .* naming script/)
  assert.doesNotMatch(message, /to hosts/)
})
