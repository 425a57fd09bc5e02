import assert from 'node:assert/strict'
import type { Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { type DialOptions, dial } from '../../beam/dial.ts'
import { createNode } from '../../beam/node.ts'
import { createFrameReader } from '../../beam/socket.ts'
import { certificateRefused } from '../../beam/tls-refusal.ts'
import { acceptAs, challengeOf, frame, startFake } from '../support/fake-node.ts'

const PEER = 'b@127.0.0.1'
const self = createNode('js@127.0.0.1')

/** Starts a peer that runs `script` on each connection, and returns it with a function that dials it. */
async function startPeer(t: TestContext, script: (socket: Socket) => unknown) {
  const { port, dropped, close } = await startFake(script)
  t.after(close)
  return {
    dropped,
    dial: (options: Partial<DialOptions> = {}, name = PEER) => dial(name, { self, cookie: 'secret', port, ...options }),
  }
}

const say =
  (...bodies: Buffer[]) =>
  (socket: Socket) =>
    void bodies.map((body) => socket.write(frame(2, body)))

test('a dial introduces itself as a hidden node of version 6 and proves the cookie', async (t) => {
  const read: Buffer[] = []
  const peer = await startPeer(
    t,
    acceptAs(PEER, 'secret', () => {}, { read: (body) => read.push(body) }),
  )
  const connection = await peer.dial()
  t.after(() => connection.close())
  const creation = self.creation.toString(16).padStart(8, '0')
  const name = Buffer.from(self.name).toString('hex')
  assert.equal(read[0]?.toString('hex'), `4e0000002d075f0fbc${creation}000c${name}`)
  assert.equal(read[1]?.length, 21)
  // md5 of secret4000000000
  assert.equal(read[1]?.toString('hex', 5), '068283266ffc7df6091e084e0e32bdd2')
})

test('status alive is answered with true, because the old connection is dead', async (t) => {
  const read: Buffer[] = []
  const options = { status: 'alive', read: (body: Buffer) => read.push(body) }
  const peer = await startPeer(
    t,
    acceptAs(PEER, 'secret', () => {}, options),
  )
  const connection = await peer.dial()
  connection.close()
  assert.equal(read[1]?.toString(), 'strue')
})

test('a peer that does not prove the cookie is refused, even if it accepts ours', async (t) => {
  const peer = await startPeer(
    t,
    acceptAs(PEER, 'another', () => {}),
  )
  await assert.rejects(peer.dial(), { code: 'digest_wrong' })
  await peer.dropped
})

test('a peer with another name is refused before it gets a digest', async (t) => {
  const read: Buffer[] = []
  const peer = await startPeer(
    t,
    acceptAs('c@127.0.0.1', 'secret', () => {}, { read: (body) => read.push(body) }),
  )
  await assert.rejects(peer.dial(), { code: 'wrong_node', message: /b@127\.0\.0\.1.* c@127\.0\.0\.1/ })
  await peer.dropped
  assert.equal(read.length, 1)
})

test('a node with the other kind of name is recognised, and the message has the variable to set', async (t) => {
  const short = /b@vm.*short name.*RELEASE_DISTRIBUTION=name .*RELEASE_NODE=b@127\.0\.0\.1/
  const long = /b@10\.0\.0\.1.*long name.*RELEASE_DISTRIBUTION=sname .*RELEASE_NODE=b@vm/
  const other = /b@10\.0\.0\.1.*RELEASE_NODE=b@127\.0\.0\.1/
  for (const [dialled, named, code, message] of [
    [PEER, 'b@vm', 'name_kind_mismatch', short],
    ['b@vm', 'b@10.0.0.1', 'name_kind_mismatch', long],
    [PEER, 'b@10.0.0.1', 'wrong_node', other],
  ] as const) {
    const peer = await startPeer(
      t,
      acceptAs(named, 'secret', () => {}),
    )
    const dialling = peer.dial({ host: '127.0.0.1' }, dialled)
    await assert.rejects(dialling, (error: { code: string; message: string }) => {
      assert.equal(error.code, code)
      assert.ok(error.message.includes(`${dialled}, `), error.message)
      assert.match(error.message, message)
      return true
    })
  }
})

test('if the name is in use, the message has both causes: another agent, and a node with several addresses', async (t) => {
  const peer = await startPeer(t, say(Buffer.from('salive')))
  await assert.rejects(peer.dial({ replaces: false }), {
    code: 'name_in_use',
    message: /another agent.*several listed addresses/,
  })
})

test('if a peer does not allow the name, the message says how to allow it', async (t) => {
  const peer = await startPeer(t, say(Buffer.from('snot_allowed')))
  const message = new RegExp(`net_kernel:allow\\(\\['${self.name}'\\]\\).*beam\\.allow`)
  await assert.rejects(peer.dial(), { code: 'not_allowed', message })
})

const hangUpAfter = (frames: number) => async (socket: Socket) => {
  const reader = createFrameReader(socket)
  socket.write(frame(2, Buffer.from('sok')))
  socket.write(frame(2, challengeOf(PEER, 1)))
  for (let read = 0; read < frames; read++) await reader.next(2, 4096)
  socket.end()
}

for (const [what, script, code] of [
  ['bytes of another protocol', (socket: Socket) => socket.write('SSH-2.0-OpenSSH_9.9\r\n'), 'handshake_garbled'],
  ['a frame that is no status', say(Buffer.from('x')), 'handshake_garbled'],
  ['an unknown status of 4,096 bytes', say(Buffer.alloc(4_096, 's')), 'handshake_refused'],
  ['a frame of 4,097 bytes', say(Buffer.alloc(4_097, 's')), 'handshake_garbled'],
  ['an empty frame', say(Buffer.alloc(0)), 'handshake_garbled'],
  ['status nok', say(Buffer.from('snok')), 'handshake_nok'],
  ['status not_allowed', say(Buffer.from('snot_allowed')), 'not_allowed'],
  ['a challenge cut short', say(Buffer.from('sok'), challengeOf(PEER, 1).subarray(0, 20)), 'handshake_garbled'],
  ['a challenge of version 5', say(Buffer.from('sok'), Buffer.from('n00000000000000')), 'handshake_garbled'],
  ['a wrong ack', say(Buffer.from('sok'), challengeOf(PEER, 1), Buffer.from('a')), 'handshake_garbled'],
  ['the end at once', (socket: Socket) => socket.end(), 'handshake_closed'],
  ['the end after our digest', hangUpAfter(2), 'cookie_rejected'],
] as const) {
  test(`${what} ends the dial with ${code}`, async (t) => {
    const peer = await startPeer(t, script)
    await assert.rejects(peer.dial(), { code })
    await peer.dropped
  })
}

test('a silent peer and a very slow one each cost one step timeout and their own socket', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const silent = await startPeer(t, (socket) => socket.once('data', () => t.mock.timers.tick(60)))
  const dripping = await startPeer(t, (socket) => {
    const drip = setInterval(() => {
      socket.write('\x0f')
      t.mock.timers.tick(5)
    }, 5)
    socket.once('close', () => clearInterval(drip))
  })
  await assert.rejects(silent.dial({ stepTimeoutMs: 60 }), { code: 'handshake_timeout', message: /status/ })
  await silent.dropped
  await assert.rejects(dripping.dial({ stepTimeoutMs: 60 }), { code: 'handshake_timeout' })
  await dripping.dropped
})

test('a peer gets 7 seconds for each step unless the caller gives another time', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  for (const [ms, code] of [
    [6_999, 'handshake_closed'],
    [7_000, 'handshake_timeout'],
  ] as const) {
    const peer = await startPeer(t, (socket) => {
      socket.once('data', () => {
        t.mock.timers.tick(ms)
        socket.end()
      })
    })
    await assert.rejects(peer.dial(), { code })
  }
})

test('an aborted dial rejects with the reason of its signal and leaves no socket', async (t) => {
  const peer = await startPeer(t, () => stop.abort(reason))
  const stop = new AbortController()
  const reason = new Error('enough')
  await assert.rejects(peer.dial({ signal: stop.signal }), reason)
  await peer.dropped
})

test('a missing CA file is an error with its path', async (t) => {
  const peer = await startPeer(t, () => {})
  const tls = { ca: '/nowhere/ca.pem' }
  await assert.rejects(peer.dial({ tls }), { code: 'tls_file', message: /\/nowhere\/ca\.pem/ })
  await peer.dropped
})

test('a TLS alert about a certificate says what to check, and another alert does not', () => {
  const alertOf = (name: string, number: number) =>
    new Error(
      `1408:error:0A000418:SSL routines:ssl3_read_bytes:tlsv1 alert ${name}:rec.c:1590:SSL alert number ${number}`,
    )
  const refused = certificateRefused('b@10.0.0.2', alertOf('unknown ca', 48))
  assert.equal(refused?.code, 'tls_failed')
  assert.match(refused.message, /b@10\.0\.0\.2.*"unknown ca".*tls\.cert/)
  assert.equal(certificateRefused('b@10.0.0.2', alertOf('protocol version', 70)), undefined)
  assert.equal(certificateRefused('b@10.0.0.2', new Error('closed')), undefined)
})
