import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { announce, epmdPortIn, lookUpPort, registeredNames } from '../../beam/epmd/client.ts'
import { startFake } from '../support/fake-node.ts'

const announced = { basename: 'a', port: 4_000, hidden: true }

/** Starts an epmd that runs `script` on each connection. `at` is its address. */
async function startEpmd(t: TestContext, script: (socket: Socket) => unknown) {
  const fake = await startFake(script)
  t.after(fake.close)
  return { ...fake, at: { host: '127.0.0.1', port: fake.port } }
}

test('a lookup sends one PORT_PLEASE2_REQ and returns the port', async (t) => {
  const asked: Buffer[] = []
  const epmd = await startEpmd(t, (socket) => {
    socket.once('data', (chunk) => {
      asked.push(chunk)
      socket.end(Buffer.from('77009e314d00000600050001610000', 'hex'))
    })
  })
  assert.equal(await lookUpPort('a', epmd.at), 40497)
  assert.deepEqual(asked, [Buffer.from('00027a61', 'hex')])
})

test('ERL_EPMD_PORT is the port of epmd, and a mistake in it is named', async () => {
  assert.deepEqual(
    [{}, { ERL_EPMD_PORT: '' }, { ERL_EPMD_PORT: ' 4370\n' }].map((env) => epmdPortIn(env)),
    [4369, 4369, 4370],
  )
  for (const port of ['43699999', 'http', '-1', '4369.5', '"4370"']) {
    assert.throws(() => epmdPortIn({ ERL_EPMD_PORT: port }), { code: 'config', message: /ERL_EPMD_PORT/ }, port)
  }
  await assert.rejects(registeredNames({ host: '127.0.0.1', port: 87_888 }), {
    code: 'config',
    message: /87888.*65535.*ERL_EPMD_PORT/,
  })
})

test('a port reply may end after the port', async (t) => {
  const epmd = await startEpmd(t, (socket) => socket.end(Buffer.from('77009e31', 'hex')))
  assert.equal(await lookUpPort('a', epmd.at), 40497)
})

test('names are read from a response in several parts', async (t) => {
  const response = '000038216e616d65206120617420706f72742034303439370a6e616d65206220617420706f72742033333735310a'
  const epmd = await startEpmd(t, async (socket) => {
    await once(socket, 'data')
    for (const byte of Buffer.from(response, 'hex')) socket.write(Buffer.from([byte]))
    socket.end()
  })
  assert.deepEqual(await registeredNames(epmd.at), [
    { name: 'a', port: 40497 },
    { name: 'b', port: 33751 },
  ])
})

test('an unknown name is not_registered, a closed port is epmd_unreachable', async (t) => {
  const epmd = await startEpmd(t, (socket) => socket.end(Buffer.from([119, 1])))
  await assert.rejects(lookUpPort('a', epmd.at), { code: 'not_registered', message: /"a" is not registered/ })
  await epmd.close()
  await assert.rejects(lookUpPort('a', epmd.at), { code: 'epmd_unreachable', message: /ECONNREFUSED/ })
})

for (const [what, response] of [
  ['nothing', Buffer.alloc(0)],
  ['an answer cut in the port', Buffer.from([119, 0, 1])],
  ['another protocol', Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n')],
  ['an answer without an end', Buffer.alloc(100_000, 119)],
] as const) {
  test(`${what} from the epmd's port is epmd_garbled`, async (t) => {
    const epmd = await startEpmd(t, (socket) => socket.end(response))
    await assert.rejects(lookUpPort('a', epmd.at), { code: 'epmd_garbled' })
  })
}

for (const [what, response] of [
  ['nothing', ''],
  ['less than a port', '\0\0'],
  ['names that were cut', '\0\0\x118name a at port 40497\nname b at po'],
  ['names that were cut in the port', '\0\0\x118name a at port 40497\nname b at port 33'],
  ['another protocol', 'HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n'],
  ['NUL bytes', '\0'.repeat(64)],
  ['more than 1 MiB', `\0\0\x118${'name a at port 40497\n'.repeat(50_000)}`],
] as const) {
  test(`${what} instead of names is epmd_garbled, not a shorter list`, async (t) => {
    const epmd = await startEpmd(t, (socket) => socket.end(Buffer.from(response, 'latin1')))
    await assert.rejects(registeredNames(epmd.at), { code: 'epmd_garbled' })
  })
}

test('an epmd without names answers with its port only', async (t) => {
  const epmd = await startEpmd(t, (socket) => socket.end(Buffer.from([0, 0, 17, 17])))
  assert.deepEqual(await registeredNames(epmd.at), [])
})

test('a query to a silent epmd ends after the timeout, or at once when its signal aborts', async (t) => {
  const epmd = await startEpmd(t, () => {})
  await assert.rejects(lookUpPort('a', { ...epmd.at, timeoutMs: 50 }), { code: 'epmd_unreachable' })
  await epmd.dropped
  const reason = new Error('enough')
  const stop = new AbortController()
  const asking = lookUpPort('a', { ...epmd.at, signal: stop.signal })
  stop.abort(reason)
  await assert.rejects(asking, reason)
})

test('a registration lasts longer than the timeout for its response, and ends with its epmd', async (t) => {
  const epmd = await startEpmd(t, (socket) => {
    socket.once('data', () => {
      // A response in the older form that arrives in pieces, and a message that nobody requested.
      for (const byte of [121, 0, 0, 1, 77]) socket.write(Buffer.from([byte]))
    })
  })
  const first = await announce(announced, { ...epmd.at, timeoutMs: 60_000 })
  first.destroy()
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const socket = await announce(announced, { ...epmd.at, timeoutMs: 100 })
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
    const epmd = await startEpmd(t, (socket) => socket.once('data', () => socket.end(Buffer.from(response, 'hex'))))
    await assert.rejects(announce(announced, epmd.at), { code })
    await epmd.dropped
  })
}

test('a registration that gets no response is epmd_unreachable, and its connection is closed', async (t) => {
  const epmd = await startEpmd(t, () => {})
  const options = { ...epmd.at, timeoutMs: 50 }
  await assert.rejects(announce(announced, options), { code: 'epmd_unreachable', message: /within 50 ms/ })
  await epmd.dropped
})
