import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createConnector } from '../../../../agent/distributions/controller/connector.ts'
import { createCookies } from '../../../../agent/distributions/controller/cookies.ts'
import { createIdentity } from '../../../../agent/distributions/erlang/identity.ts'
import { type OpenSocket, openTcp } from '../../../../beam/open-socket.ts'
import { systemClock as clock } from '../../../../runtime/clock.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { createMemoryLog } from '../../../support/scripted.ts'
import { startEpmd, startErl } from '../erlang.ts'

test('a controller asks epmd about a silent node through the same sockets as it dials', {
  skip: missingPrograms('erl', 'epmd'),
}, async (t) => {
  const epmd = await startEpmd()
  t.after(() => epmd.stop())
  const peer = await startErl({ name: 'app@127.0.0.1', cookie: 'seam', epmdPort: epmd.port })
  t.after(() => peer.kill())
  let lookups = 0
  const openSocket: OpenSocket = (endpoint, wait) => {
    if (endpoint.port === epmd.port) lookups++
    return openTcp(endpoint, wait)
  }
  const config = { mode: 'controller', cookie: 'seam', epmd: { port: epmd.port } } as const
  const log = createMemoryLog()
  const parts = { identity: createIdentity(['rollcall@seam']), cookies: createCookies(config, log), log, clock }
  const connector = createConnector(config, { ...parts, discoversNames: false, env: {}, openSocket })
  const listeners = { onHandshake() {}, onGivenUp() {}, onChange() {}, onHeartbeat() {}, onEnd() {} }
  const watched = await connector.watch({ node: peer.node }, { signal: t.signal, ...listeners })
  t.after(() => watched.close())
  const before = lookups
  assert.ok(before > 0)
  assert.deepEqual([await watched.isRegistered(), lookups], [true, before + 1])
})
