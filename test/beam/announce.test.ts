import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { announce } from '../../beam/epmd/client.ts'
import { startFake } from '../support/fake-node.ts'

const announced = { basename: 'a', port: 4_000, hidden: true }

test('a registration lasts longer than the timeout for its response, and ends with its epmd', async (t) => {
  const epmd = await startFake((socket) => {
    socket.once('data', () => {
      // A response in the older form that arrives in pieces, and a message that nobody requested.
      for (const byte of [121, 0, 0, 1, 77]) socket.write(Buffer.from([byte]))
    })
  })
  t.after(epmd.close)
  const first = await announce(announced, { host: '127.0.0.1', port: epmd.port, timeoutMs: 60_000 })
  first.destroy()
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const socket = await announce(announced, { host: '127.0.0.1', port: epmd.port, timeoutMs: 100 })
  t.mock.timers.tick(150)
  assert.equal(socket.destroyed, false)
  const closed = once(socket, 'close')
  await epmd.close()
  await closed
})

for (const [what, response, code] of [
  ['the end', '', 'epmd_closed'],
  ['a refusal', '760100000063', 'name_taken'],
  ['a refusal in the older form', '79010063', 'name_taken'],
  ['the first byte of an answer', '76', 'epmd_garbled'],
  ['another protocol', '485454502f312e31', 'epmd_garbled'],
] as const) {
  test(`${what} as the response to a registration is ${code}, and its connection is closed`, async (t) => {
    const epmd = await startFake((socket) => {
      socket.once('data', () => socket.end(Buffer.from(response, 'hex')))
    })
    t.after(epmd.close)
    await assert.rejects(announce(announced, { host: '127.0.0.1', port: epmd.port }), { code })
    await epmd.dropped
  })
}

test('a registration that gets no response is epmd_unreachable, and its connection is closed', async (t) => {
  const epmd = await startFake(() => {})
  t.after(epmd.close)
  const options = { host: '127.0.0.1', port: epmd.port, timeoutMs: 50 }
  await assert.rejects(announce(announced, options), { code: 'epmd_unreachable', message: /within 50 ms/ })
  await epmd.dropped
})
