import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createConnector } from '../../../../agent/controller/connections/connector.ts'
import { createCookies } from '../../../../agent/controller/cookies.ts'
import { createIdentity } from '../../../../agent/distributions/erlang/identity.ts'
import { type OpenSocket, openTcp } from '../../../../beam/open-socket.ts'
import { systemClock as clock } from '../../../../runtime/clock.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { createMemoryLog } from '../../../support/scripted.ts'
import { startEpmd, startErl } from '../erlang.ts'

const skip = missingPrograms('erl', 'epmd')

/** Starts a node, and connects a controller's connector to it. */
async function connect(t: TestContext, { name, discoversNames }: { name: string; discoversNames: boolean }) {
  const epmd = await startEpmd()
  t.after(() => epmd.stop())
  const peer = await startErl({ name, cookie: 'seam', epmdPort: epmd.port })
  t.after(() => peer.kill())
  let lookups = 0
  const openSocket: OpenSocket = (endpoint, wait) => {
    if (endpoint.port === epmd.port) lookups++
    return openTcp(endpoint, wait)
  }
  const config = { mode: 'controller', cookie: 'seam', epmd: { port: epmd.port } } as const
  const log = createMemoryLog()
  const parts = { identity: createIdentity(['rollcall@seam']), cookies: createCookies(config, log), log, clock }
  const connector = createConnector(config, { ...parts, settings: { discoversNames }, env: {}, openSocket })
  const listeners = { onHandshake() {}, onGivenUp() {}, onChange() {}, onHeartbeat() {}, onEnd() {} }
  const watch = (node: string) =>
    connector.watch({ node, address: { host: '127.0.0.1' } }, { signal: t.signal, ...listeners })
  const watched = await watch(peer.node)
  t.after(() => watched.close())
  return { watch, watched, lookups: () => lookups }
}

test('a controller asks epmd about a silent node through the same sockets as it dials', { skip }, async (t) => {
  const { watched, lookups } = await connect(t, { name: 'app@127.0.0.1', discoversNames: false })
  const before = lookups()
  assert.ok(before > 0)
  assert.deepEqual([await watched.isRegistered(), lookups()], [true, before + 1])
})

test('a connected node at the address of a stopped one is not taken for the work of another agent', {
  skip,
}, async (t) => {
  const { watch } = await connect(t, { name: 'app@new.test', discoversNames: true })
  await assert.rejects(watch('app@old.test'), { code: 'not_registered', message: /Another node has replaced it/ })
  await assert.rejects(watch('app@new.test'), { code: 'name_in_use' })
})

test('a node that keeps rejecting the cookie gets four handshakes in three dials', { skip }, async (t) => {
  const epmd = await startEpmd()
  t.after(() => epmd.stop())
  const peer = await startErl({ name: 'app@127.0.0.1', cookie: 'another', epmdPort: epmd.port })
  t.after(() => peer.kill())
  let handshakes = 0
  const openSocket: OpenSocket = (endpoint, wait) => {
    if (endpoint.port !== epmd.port) handshakes++
    return openTcp(endpoint, wait)
  }
  const config = { mode: 'controller', cookie: 'seam', epmd: { port: epmd.port } } as const
  const log = createMemoryLog()
  const identity = createIdentity(['remsh-rollcall@seam', 'rollcall@seam'])
  const connector = createConnector(config, {
    settings: { discoversNames: false },
    identity,
    cookies: createCookies(config, log),
    log,
    clock,
    env: {},
    openSocket,
  })
  for (const count of [1, 2, 3]) {
    const record = { node: peer.node, failure: { code: 'cookie_rejected', count } }
    await assert.rejects(connector.watch(record, { signal: t.signal }), { code: 'cookie_rejected' })
  }
  assert.equal(handshakes, 4)
})
