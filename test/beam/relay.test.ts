import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { digest, encodeAck, encodeStatus } from '../../beam/handshake-message.ts'
import { type MemberNode, type MemberOptions, startMember } from '../../beam/member.ts'
import { createFrameReader, type FrameReader } from '../../beam/socket.ts'
import { makeCertificates } from '../support/certificates.ts'
import { freePort } from '../support/free-ports.ts'
import { challengeOf, frame, startFake } from '../support/fake-node.ts'
import { GUEST, startRelay } from './relay.ts'

const cookie = 'a cookie that the attacker does not have'
const EVIL = 'evil@127.0.0.9'

async function member(t: TestContext, name: string, tls?: MemberOptions['tls']): Promise<MemberNode> {
  const node = await startMember({ name, cookie, port: await freePort(), tls })
  t.after(() => node.stop())
  return node
}

function dialTo(port: number) {
  return { address: { host: '127.0.0.1', port } }
}

test('a host that sends a node its own challenge back does not get in', async (t) => {
  const node = await member(t, 'a@127.0.0.1')
  const relay = await startRelay(EVIL, node)
  t.after(relay.close)
  await assert.rejects(node.connect(EVIL, dialTo(relay.port)), { code: 'challenge_reflected' })
  assert.equal(await relay.entered, false)
  assert.deepEqual(node.nodes(), [])
})

test('a dialled host gets a digest of the cookie, and not the cookie', async (t) => {
  const node = await member(t, 'a@127.0.0.1')
  const { promise: heard, resolve } = Promise.withResolvers<(Buffer | undefined)[]>()
  const fake = await startFake(async (socket) => {
    const reader = createFrameReader(socket)
    const name = await reader.next(2, 4_096)
    for (const body of [encodeStatus('ok'), challengeOf(EVIL, 1)]) socket.write(frame(2, body))
    resolve([name, await reader.next(2, 4_096)])
    socket.destroy()
  })
  t.after(fake.close)
  await assert.rejects(node.connect(EVIL, dialTo(fake.port)))
  const [name = Buffer.of(), reply = Buffer.of()] = await heard
  assert.ok(reply.subarray(5).equals(digest(cookie, 1)))
  assert.ok(!Buffer.concat([name, reply]).includes(cookie))
})

test('two hosts cannot use the dial to one of them to answer the dial to the other', async (t) => {
  const node = await member(t, 'a@127.0.0.1')
  const asked = Promise.withResolvers<number>()
  const proof = Promise.withResolvers<Buffer | undefined>()
  const read = (reader: FrameReader) => reader.next(2, 4_096).catch(() => undefined)
  const [first, second] = await Promise.all([
    startFake(async (socket) => {
      const reader = createFrameReader(socket)
      await read(reader)
      for (const body of [encodeStatus('ok'), challengeOf(EVIL, 1)]) socket.write(frame(2, body))
      asked.resolve((await read(reader))?.readUInt32BE(1) ?? 0)
      socket.write(frame(2, encodeAck((await proof.promise) ?? digest('a guess', 1))))
    }),
    startFake(async (socket) => {
      const reader = createFrameReader(socket)
      await read(reader)
      for (const body of [encodeStatus('ok'), challengeOf(GUEST, await asked.promise)]) socket.write(frame(2, body))
      proof.resolve((await read(reader))?.subarray(5))
    }),
  ])
  t.after(() => Promise.all([first.close(), second.close()]))
  const dials = [node.connect(EVIL, dialTo(first.port)), node.connect(GUEST, dialTo(second.port))]
  const codes = (await Promise.allSettled(dials)).map((dial) => dial.status === 'rejected' && dial.reason.code)
  assert.deepEqual(codes, ['digest_wrong', 'challenge_reflected'])
})

// This is a hole of the protocol, and Erlang has it too. SECURITY.md says so. If this test fails, correct that page.
test('without TLS, a dialled host gets into another node with the response of the node that dials it', async (t) => {
  const [dialler, other] = [await member(t, 'a@127.0.0.1'), await member(t, 'b@127.0.0.2')]
  const relay = await startRelay(EVIL, { host: '127.0.0.2', port: other.port })
  t.after(relay.close)
  const up = new Promise((resolve) => other.onLink(({ node }) => resolve(node)))
  const dialling = assert.rejects(dialler.connect(EVIL, dialTo(relay.port)))
  assert.equal(await relay.entered, true)
  assert.equal(await up, GUEST)
  await relay.close()
  await dialling
})

test('with TLS, a dialled host gets into no node: the dialler does not answer a host without a certificate', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-relay-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const { tls } = makeCertificates(directory)
  const [dialler, other] = [await member(t, 'a@127.0.0.1', tls), await member(t, 'b@127.0.0.2', tls)]
  const relay = await startRelay(EVIL, { host: '127.0.0.2', port: other.port })
  t.after(relay.close)
  await assert.rejects(dialler.connect(EVIL, dialTo(relay.port)))
  assert.equal(await relay.entered, false)
  assert.deepEqual(other.nodes(), [])
})

test('with TLS, two nodes of one host that dial at the same time get a connection each', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-relay-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const { tls } = makeCertificates(directory)
  const dialled = await member(t, 'c@127.0.0.1', tls)
  const diallers = [await member(t, 'a@127.0.0.2', tls), await member(t, 'b@127.0.0.3', tls)]
  await Promise.all(diallers.map((node) => node.connect(dialled.name, dialTo(dialled.port))))
  for (const node of diallers) assert.equal(await node.ping(dialled.name), true)
  assert.deepEqual(dialled.nodes().toSorted(), ['a@127.0.0.2', 'b@127.0.0.3'])
})
