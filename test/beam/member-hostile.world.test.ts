import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { test, type TestContext } from 'node:test'
import { deflateSync } from 'node:zlib'
import { dial } from '../../beam/dial.ts'
import { encode } from '../../beam/etf/codec.ts'
import { atom, type Pid, type Ref, type Term, tuple } from '../../beam/etf/term.ts'
import { initiate } from '../../beam/handshake.ts'
import { flagsOf } from '../../beam/handshake-message.ts'
import { type MemberNode, startMember } from '../../beam/member.ts'
import { createNode } from '../../beam/node.ts'
import { call } from '../../beam/rpc.ts'
import { createFrameReader } from '../../beam/socket.ts'
import { freePort } from '../support/free-ports.ts'
import { frame } from '../support/fake-node.ts'
import { settledHeap } from '../support/settled-heap.ts'
import { soon } from '../support/until.ts'

const cookie = 'secret'
const evil = createNode('evil@127.0.0.9')
const evilPid: Pid = { type: 'pid', node: evil.name, id: 1, serial: 0, creation: evil.creation }

/** A member, and a second one whose connection to it must survive every attack. */
async function victim(
  t: TestContext,
  stepTimeoutMs = 600_000,
): Promise<{ node: MemberNode; friend: MemberNode; stillWell: () => Promise<void> }> {
  const port = await freePort()
  const [node, friend] = [
    await startMember({ name: 'a@127.0.0.1', cookie, port, stepTimeoutMs }),
    await startMember({ name: 'b@127.0.0.2', cookie, port }),
  ]
  t.after(() => Promise.all([node.stop(), friend.stop()]))
  const downs: string[] = []
  await friend.connect(node.name)
  friend.onLink(({ node: peer, up }) => void (up || downs.push(peer)))
  return {
    node,
    friend,
    async stillWell() {
      assert.equal(await friend.ping(node.name, { timeoutMs: 60_000 }), true)
      assert.deepEqual(downs, [])
    },
  }
}

async function tcp({ port }: MemberNode): Promise<Socket> {
  const socket = connect({ host: '127.0.0.1', port })
  socket.on('error', () => {})
  await once(socket, 'connect')
  return socket
}

/** A peer that knows the cookie. The test controls its socket. */
async function connectAsPeer(node: MemberNode): Promise<Socket> {
  const socket = await tcp(node)
  const own = { flags: flagsOf(evil), creation: evil.creation, name: evil.name }
  const reader = createFrameReader(socket)
  await initiate(socket, reader, { self: own, peer: node.name, cookie, headerBytes: 2 })
  return socket
}

function message(control: Term, payload?: Term): Buffer {
  const parts = [Buffer.from([112]), encode(control), ...(payload === undefined ? [] : [encode(payload)])]
  return frame(4, Buffer.concat(parts))
}

function nameOf(name: string): Buffer {
  const head = Buffer.alloc(15)
  head.write('N', 'latin1')
  head.writeBigUInt64BE(flagsOf(evil), 1)
  head.writeUInt16BE(name.length, 13)
  return frame(2, Buffer.concat([head, Buffer.from(name, 'latin1')]))
}

/** Resolves when the socket is closed, with or without a reset. */
async function gone(socket: Socket): Promise<void> {
  socket.resume()
  if (!socket.closed) await soon('the end of the connection', new Promise((resolve) => socket.once('close', resolve)))
}

test('1,000 unfinished handshakes, some with the name of a friend, lock no node out: the oldest are dropped', async (t) => {
  const { node, friend, stillWell } = await victim(t)
  const sockets: Socket[] = []
  const before = await settledHeap()
  for (let round = 0; round < 1_000; round++) {
    const socket = (await tcp(node)).resume()
    sockets.push(socket)
    if (round % 3 > 0) socket.write(nameOf(round % 3 === 1 ? friend.name : `n${round}@127.0.0.9`))
  }
  const late = await startMember({ name: 'c@127.0.0.3', cookie, port: node.port })
  t.after(() => late.stop())
  assert.equal(await late.ping(node.name), true)
  // The messages of that dial came after the last of these ends.
  const dropped = sockets.filter(({ closed }) => closed).length
  assert.ok(dropped >= 1_000 - 256, `${dropped} of 1,000 dropped`)
  await stillWell()
  node.disconnect(friend.name)
  assert.equal(await node.ping(friend.name), true, 'a dial to the one whose name is taken in vain')
  await node.stop()
  await Promise.all(sockets.map(gone))
  const grown = (await settledHeap()) - before
  assert.ok(grown < 4 * 1024 * 1024, `${grown} bytes`)
})

test('a peer that sends nothing, or only its name, is dropped after one step timeout', async (t) => {
  // The time stands still while the friend connects, so that its handshake cannot time out.
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const { node, stillWell } = await victim(t, 200)
  t.mock.timers.reset()
  const sockets = await Promise.all([tcp(node), tcp(node)])
  sockets[0]?.write(nameOf('evil@127.0.0.9'))
  await Promise.all(sockets.map(gone))
  await stillWell()
})

for (const [what, bytes] of [
  ['noise', randomBytes(100_000)],
  ['HTTP', Buffer.from('GET / HTTP/1.1\r\nHost: a\r\n\r\n')],
  ['a name without a host', nameOf('evil')],
  ['the own name', nameOf('a@127.0.0.1')],
  ['a name with two hosts', nameOf('a@b@c')],
  ['an old handshake', frame(2, Buffer.from('n0000000evil@127.0.0.9'))],
  ['a name that is cut short', frame(2, nameOf('evil@127.0.0.9').subarray(2, 20))],
  ['an empty frame', frame(2, Buffer.alloc(0))],
] as const) {
  test(`${what} instead of a handshake ends only its own socket`, async (t) => {
    const { node, stillWell } = await victim(t)
    const socket = await tcp(node)
    socket.write(bytes)
    await gone(socket)
    await stillWell()
    assert.deepEqual(node.nodes(), ['b@127.0.0.2'])
  })
}

test('a wrong cookie under the name of a connected node does not affect its connection', async (t) => {
  const { node, friend, stillWell } = await victim(t)
  const stranger = createNode(friend.name)
  const dialled = dial(node.name, { self: stranger, cookie: 'guess', port: node.port })
  await assert.rejects(dialled, { code: 'cookie_rejected' })
  await stillWell()
})

const deep = Buffer.concat([
  Buffer.from([131]),
  Buffer.alloc(60_000, Buffer.from([108, 0, 0, 0, 1])),
  Buffer.from([106]),
])
const inflated = Buffer.alloc(200 * 1024 * 1024)
const bomb = (size: number) => {
  const head = Buffer.from([131, 80, 0, 0, 0, 0])
  head.writeUInt32BE(size, 2)
  return Buffer.concat([head, deflateSync(inflated.subarray(0, size))])
}
for (const [what, bytes] of [
  ['a term 10,000 deep', frame(4, Buffer.concat([Buffer.from([112]), deep]))],
  ['a compressed bomb', frame(4, Buffer.concat([Buffer.from([112]), bomb(200 * 1024 * 1024)]))],
  ['a frame of 4 GB', Buffer.from([255, 255, 255, 255, 112])],
  ['noise', frame(4, randomBytes(1_000))],
] as const) {
  test(`${what} from a peer with the cookie ends only its own socket`, async (t) => {
    const { node, stillWell } = await victim(t)
    const socket = await connectAsPeer(node)
    const before = process.memoryUsage().rss
    socket.write(bytes)
    await gone(socket)
    await stillWell()
    const grown = process.memoryUsage().rss - before
    assert.ok(grown < 64 * 1024 * 1024, `${grown} bytes`)
    assert.deepEqual(node.nodes(), ['b@127.0.0.2'])
  })
}

// Found by fuzzing in 2026: the response nested this term one level deeper, could not be encoded, and the error ended the process.
for (const name of ['none', 'wrap']) {
  test(`a call of ${name} with the deepest possible arguments is answered with an error`, async (t) => {
    const { node, stillWell } = await victim(t)
    node.expose({ math: { wrap: (term) => [[term ?? 0]] } })
    const line = await dial(node.name, { self: evil, cookie, port: node.port })
    t.after(() => line.close())
    let argument: Term = []
    for (let depth = 0; depth < 510; depth++) argument = [argument]
    await assert.rejects(call(line, 'math', name, [argument]), { code: 'rpc_failed', message: /at most 512 levels/ })
    await stillWell()
    assert.ok(node.nodes().includes(evil.name))
  })
}

test('a flood of messages to unknown processes uses no memory, and others are answered meanwhile', async (t) => {
  const { node, stillWell } = await victim(t)
  const socket = await connectAsPeer(node)
  socket.resume()
  const before = await settledHeap()
  const burst = Buffer.concat(
    Array.from({ length: 2_000 }, (_, n) => message(tuple(6, evilPid, atom(''), atom(`n${n}`)), n)),
  )
  for (let round = 0; round < 200; round++) {
    if (!socket.write(burst)) await once(socket, 'drain')
    if (round % 20 === 0) await stillWell()
  }
  const grown = (await settledHeap()) - before
  assert.ok(grown < 4 * 1024 * 1024, `${grown} bytes`)
  assert.ok(!socket.destroyed)
  socket.destroy()
})

test('a peer that monitors without end is disconnected, and its monitors are removed', async (t) => {
  const { node, stillWell } = await victim(t)
  node.register('watched', {})
  const socket = await connectAsPeer(node)
  socket.setMaxListeners(0)
  const before = await settledHeap()
  for (let number = 0; number < 200_000 && !socket.destroyed; number++) {
    const ref: Ref = {
      type: 'ref',
      node: evil.name,
      creation: evil.creation,
      words: [number % 2 ** 18, number >> 18, 0],
    }
    if (!socket.write(message(tuple(19, evilPid, atom('watched'), ref)))) {
      await new Promise((resolve) => socket.once('drain', resolve).once('close', resolve))
    }
  }
  await gone(socket)
  await stillWell()
  assert.deepEqual(node.nodes(), ['b@127.0.0.2'])
  const grown = (await settledHeap()) - before
  assert.ok(grown < 4 * 1024 * 1024, `${grown} bytes`)
})

test('a peer that sends requests and never reads is disconnected, and its replies are dropped', async (t) => {
  const { node, stillWell } = await victim(t)
  const answer = new Uint8Array(4 * 1024 * 1024)
  // Three times what the node may keep for one peer.
  const calls = 200
  let responded = 0
  const over = new Promise<void>((resolve) => {
    node.onLink(({ node: peer, up }) => void (!up && peer === evil.name && resolve()))
    node.expose({ big: { answer: () => (++responded === calls && setImmediate(resolve), answer) } })
  })
  const socket = await connectAsPeer(node)
  socket.pause()
  const target = tuple(atom('erpc'), atom('execute_call'), 4)
  for (let number = 0; number < calls; number++) {
    const ref: Ref = { type: 'ref', node: evil.name, creation: evil.creation, words: [number, 0, 0] }
    const request = message(tuple(29, ref, evilPid, evilPid, target, [atom('monitor')]), [
      ref,
      atom('big'),
      atom('answer'),
      [],
    ])
    socket.write(request)
  }
  await over
  await stillWell()
  assert.deepEqual(node.nodes(), ['b@127.0.0.2'])
  socket.destroy()
})
