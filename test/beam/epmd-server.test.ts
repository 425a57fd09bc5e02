import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { test, type TestContext } from 'node:test'
import { lookUpPort, registeredNames } from '../../beam/epmd/client.ts'
import { type EpmdServer, serveEpmd } from '../../beam/epmd/server.ts'
import { createFakeLog } from '../support/fakes.ts'
import { createManualClock } from '../support/manual-clock.ts'
import { alive, ask, framed, say } from '../support/epmd-wire.ts'
import { freePort } from '../support/free-ports.ts'
import { soon } from '../support/until.ts'

const host = '127.0.0.1'

async function serve(t: TestContext, options: Partial<Parameters<typeof serveEpmd>[0]> = {}): Promise<EpmdServer> {
  const log = createFakeLog()
  const server = await serveEpmd({ port: 0, addresses: [], log, clock: createManualClock(), ...options })
  t.after(() => soon('the end of the epmd', server.close()))
  return server
}

/** Sends a registration, and waits for the response. */
async function register(...request: Parameters<typeof say>) {
  const client = await say(...request)
  await client.heard(6)
  return client
}

test('a name is registered for as long as its connection is open', async (t) => {
  const { port } = await serve(t)
  const node = await say(port, alive('a', { port: 40_497 }))
  const response = await node.heard(6)
  assert.deepEqual(response.subarray(0, 2), Buffer.from([118, 0]))
  assert.ok(response.readUInt32BE(2) > 3)
  assert.equal(await lookUpPort('a', { host, port }), 40_497)
  assert.deepEqual(await registeredNames({ host, port }), [{ name: 'a', port: 40_497 }])
  node.socket.end()
  await soon('the end of the connection', once(node.socket, 'close'))
  await assert.rejects(lookUpPort('a', { host, port }), { code: 'not_registered' })
})

test('a node before version 6 gets a creation of 16 bits, from 1 to 3, and a new one each time', async (t) => {
  const { port } = await serve(t)
  const creations: number[] = []
  for (let count = 0; count < 4; count++) {
    const node = await say(port, alive('old', { high: 5 }))
    const response = await node.heard(4)
    assert.deepEqual(response.subarray(0, 2), Buffer.from([121, 0]))
    creations.push(response.readUInt16BE(2))
    node.socket.destroy()
    await soon('the end of the connection', once(node.socket, 'close'))
    // When the client gets the response, the name must already be gone.
    while ((await registeredNames({ host, port })).length > 0);
  }
  assert.deepEqual(new Set(creations), new Set([1, 2, 3]))
  assert.equal(creations[0], creations[3])
})

test('a name is given only once, and is free again after its node has gone', async (t) => {
  const { port } = await serve(t)
  const first = await register(port, alive('a', { port: 1 }))
  const second = await say(port, alive('a', { port: 2 }))
  assert.deepEqual(await second.heard(6), Buffer.from([118, 1, 0, 0, 0, 99]))
  second.socket.destroy()
  await soon('the end of the connection', once(second.socket, 'close'))
  assert.equal(await lookUpPort('a', { host, port }), 1)
  first.socket.destroy()
  await soon('the end of the connection', once(first.socket, 'close'))
  const third = await say(port, alive('a', { port: 3 }))
  assert.equal((await third.heard(6))[1], 0)
  assert.equal(await lookUpPort('a', { host, port }), 3)
})

test('a request may arrive byte by byte', async (t) => {
  const { port } = await serve(t)
  const node = await say(port, Buffer.alloc(0))
  node.socket.setNoDelay(true)
  for (const byte of alive('slow')) await new Promise((resolve) => node.socket.write(Buffer.from([byte]), resolve))
  assert.equal((await node.heard(6))[1], 0)
})

test('a name that is looked up may end with a zero, as programs in C send it', async (t) => {
  const { port } = await serve(t)
  await register(port, alive('a', { port: 5 }))
  const responses = await Promise.all(['za', 'za\0'].map((request) => ask(port, framed(request))))
  assert.deepEqual(responses[0], responses[1])
  assert.equal(responses[0]?.readUInt16BE(2), 5)
})

for (const [what, bytes] of [
  ['of no length', Buffer.from([0, 0])],
  ['of 65,535 bytes', Buffer.concat([Buffer.from([0xff, 0xff]), Buffer.alloc(65_535, 110)])],
  ['of more bytes than it says', Buffer.from('00016e6e', 'hex')],
  ['that nobody knows', framed('?')],
  ['to look up nothing', framed('z')],
  ['to look up a name with a zero', framed('za\0b')],
  ['to register nothing', alive('')],
  ['with a name beyond its end', alive('abc', { nameLength: 30 })],
  ['with an extra beyond its end', alive('abc', { extraLength: 30 })],
  ['with a name that ends where the extra begins', alive('abc', { nameLength: 4 })],
  ['with a zero in its name', alive('a\0b')],
  ['to stop a node', framed('sa')],
] as const) {
  test(`a request ${what} gets no reply, and its connection is closed`, async (t) => {
    const { port } = await serve(t)
    await register(port, alive('a'))
    assert.equal((await ask(port, bytes)).toString('hex'), '')
    assert.deepEqual(await registeredNames({ host, port }), [{ name: 'a', port: 4_000 }])
  })
}

test('a request may have 3,057 bytes: a longer one ends its connection before it arrives', async (t) => {
  const { port } = await serve(t)
  const longest = await say(port, Buffer.from([0x0b, 0xf1]))
  const longer = await say(port, Buffer.from([0x0b, 0xf2]))
  // This answer comes after the end of the other connection.
  assert.deepEqual(await registeredNames({ host, port }), [])
  assert.deepEqual([longest.socket.readableEnded, longer.socket.readableEnded], [false, true])
})

test('a request over the network never stops the epmd', async (t) => {
  const { port } = await serve(t)
  assert.equal((await ask(port, framed('k'))).toString(), 'NO')
  assert.deepEqual(await registeredNames({ host, port }), [])
})

test('a node that sends data after its registration loses its name', async (t) => {
  const { port } = await serve(t)
  const node = await register(port, alive('a'))
  node.socket.write('x')
  await node.whole
  assert.deepEqual(await registeredNames({ host, port }), [])
})

test('a client that has not registered after 10 s is disconnected, and a registered one stays', async (t) => {
  const clock = createManualClock()
  const { port } = await serve(t, { clock })
  const silent = await say(port, Buffer.alloc(0))
  const half = await say(port, Buffer.from([0]))
  await register(port, alive('a'))
  const refused = await register(port, alive('a'))
  await clock.advance(9_999)
  for (const { socket } of [silent, half, refused]) assert.equal(socket.readableEnded, false)
  await clock.advance(1)
  for (const { whole } of [silent, half, refused]) await whole
  await clock.advance(1_000_000)
  assert.equal(clock.sleeping(), 0)
  assert.deepEqual(await registeredNames({ host, port }), [{ name: 'a', port: 4_000 }])
})

test('1,500 silent connections do not block others: the oldest are closed', async (t) => {
  const clock = createManualClock()
  const { port } = await serve(t, { clock })
  await register(port, alive('a'))
  const silent = []
  for (let count = 0; count < 1_500; count++) silent.push(await say(port, Buffer.alloc(0)))
  assert.deepEqual(await registeredNames({ host, port }), [{ name: 'a', port: 4_000 }])
  await soon('the end of the oldest', Promise.all(silent.slice(0, 476).map(({ whole }) => whole)))
  assert.equal(silent.filter(({ socket }) => socket.readableEnded).length, 477)
  assert.ok(clock.sleeping() <= 1_024)
  for (const { socket } of silent) socket.destroy()
})

test('it holds 1,024 names; the next one gets no reply, which is logged once, until a name is free', async (t) => {
  const log = createFakeLog()
  const { port } = await serve(t, { log })
  const nodes = []
  for (let count = 0; count < 1_024; count++) nodes.push(await say(port, alive(`n${count}`)))
  for (const node of nodes) await node.heard(6)
  assert.equal((await soon('a refusal', ask(port, alive('late')))).length, 0)
  assert.equal((await soon('a refusal', ask(port, alive('later')))).length, 0)
  assert.equal((await registeredNames({ host, port })).length, 1_024)
  assert.equal(log.lines.filter((line) => line.startsWith('warn')).length, 1)
  const [first] = nodes
  first?.socket.destroy()
  while ((await registeredNames({ host, port })).length === 1_024);
  assert.equal((await (await say(port, alive('late'))).heard(6))[1], 0)
})

test('a port that is already served is epmd_taken, and no address stays bound', async (t) => {
  const { port } = await serve(t)
  const log = createFakeLog()
  await assert.rejects(serveEpmd({ port, addresses: [], log }), { code: 'epmd_taken', message: /127\.0\.0\.1/ })
  // The port must be the same when the server listens on all interfaces.
  await assert.rejects(serveEpmd({ port, log }), { code: 'epmd_taken' })
  assert.deepEqual(log.lines, [])
})

test('the first address is required; if another one cannot be bound, that is only logged', async (t) => {
  const port = await freePort()
  const other = createServer().listen({ host: '127.0.0.2', port })
  await once(other, 'listening')
  t.after(() => other.close())
  const log = createFakeLog()
  const served = await serve(t, { port, addresses: ['127.0.0.2', '127.0.0.3', '127.0.0.1'], log })
  assert.equal(served.port, port)
  const warnings = log.lines.filter((line) => line.startsWith('warn'))
  assert.equal(warnings.length, 1)
  assert.match(warnings[0] ?? '', /^warn epmd_limited .*127\.0\.0\.2/)
  assert.deepEqual(await registeredNames({ host: '127.0.0.3', port }), [])
})

test('it listens only on the given addresses and on loopback', async (t) => {
  const { port } = await serve(t, { addresses: ['127.0.0.2'] })
  assert.deepEqual(await registeredNames({ host: '127.0.0.1', port }), [])
  assert.deepEqual(await registeredNames({ host: '127.0.0.2', port }), [])
  assert.deepEqual(await registeredNames({ host: '::1', port }), [])
  await assert.rejects(registeredNames({ host: '127.0.0.3', port }), { code: 'epmd_unreachable' })
})

test('without addresses it listens on every interface, and a node on ::1 may register too', async (t) => {
  const { port } = await serve(t, { addresses: undefined })
  await register(port, alive('six'), '::1')
  assert.deepEqual(await registeredNames({ host: '127.0.0.9', port }), [{ name: 'six', port: 4_000 }])
})

test('an invalid address is epmd_bind', async () => {
  const log = createFakeLog()
  await assert.rejects(serveEpmd({ port: 0, addresses: ['localhost'], log }), {
    code: 'epmd_bind',
    message: /localhost/,
  })
})

test('close ends every connection and frees the port', async (t) => {
  const served = await serve(t)
  const node = await register(served.port, alive('a'))
  const silent = await say(served.port, Buffer.alloc(0))
  await soon('the end of the epmd', served.close())
  await Promise.all([node.whole, silent.whole])
  const again = await serve(t, { port: served.port })
  assert.deepEqual(await registeredNames({ host, port: again.port }), [])
  await served.close()
})
