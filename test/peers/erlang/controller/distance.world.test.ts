// What a controller that is far from its nodes has to send, and how often it has to wait. It runs in this process, so that the test can count.
import assert from 'node:assert/strict'
import { Duplex, PassThrough } from 'node:stream'
import { suite, type TestContext, test } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { type Connector, createConnector } from '../../../../agent/controller/connections/connector.ts'
import { createController } from '../../../../agent/controller/controller.ts'
import { createCookies } from '../../../../agent/controller/cookies.ts'
import { createIdentity } from '../../../../agent/distributions/erlang/identity.ts'
import { type OpenSocket, openTcp } from '../../../../beam/open-socket.ts'
import { systemClock as clock } from '../../../../runtime/clock.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { createMemoryLog } from '../../../support/scripted.ts'
import { until } from '../../../support/until.ts'
import { callFlags, PATIENT_S } from '../boot/boot-lab.ts'
import { startEpmd, startErl } from '../erlang.ts'

const [SELF, BOOT, COOKIE] = ['rollcall@127.0.0.1', 'boot@127.0.0.1', 'far']
// The kernel opens a connection to epmd and one to the boot name, asks for the port, and makes two steps of the handshake.
const TRIPS_OF_THE_CALL = 5
const ADMITS_ALL = {
  graceMs: 600_000,
  canDecide: () => true,
  refusal: () => undefined,
  mayDial: () => false,
  onAdmitted() {},
  onStranger() {},
  onUnlisted() {},
  onResult() {},
}

/** Starts members, and a controller that has connected them. */
async function startCluster(t: TestContext, size: number, { openSocket = openTcp, wrap = (real: Connector) => real }) {
  const epmd = await startEpmd()
  t.after(() => epmd.stop())
  async function start(number: number, flags: string[] = []) {
    const peer = await startErl({ name: `n${number}@127.0.0.1`, cookie: COOKIE, epmdPort: epmd.port, flags })
    t.after(() => peer.kill())
    return peer
  }
  const members = await Promise.all(Array.from({ length: size }, (_, index) => start(index + 1)))
  const config = { mode: 'controller', cookie: COOKIE, epmd: { port: epmd.port }, boot: BOOT } as const
  const log = createMemoryLog()
  const parts = { cookies: createCookies(config, log), log, clock, env: {} }
  const real = createConnector(config, {
    ...parts,
    identity: createIdentity([SELF]),
    settings: { discoversNames: false },
    openSocket,
  })
  const controller = createController(config, { ...parts, self: SELF, connector: wrap(real) })
  t.after(() => controller.close())
  await controller.answerBootCalls(ADMITS_ALL)
  const listed = new Set(members.map(({ node }) => node))
  controller.track({ known: listed, listed, addresses: new Map(), sources: 'answered' })
  await Promise.all(members.map(({ node }) => controller.connect(node, { signal: t.signal })))

  /** Boots a node with the call, and checks that it has joined all others. */
  async function join(): Promise<void> {
    const note = 'persistent_term:put(at_start, {length(nodes()), persistent_term:get(rollcall_joined, false)})'
    const flags = [...callFlags([BOOT]), '-kernel', 'net_setuptime', String(PATIENT_S), '-eval', note]
    const caller = await start(members.length + 1, flags)
    assert.equal(await caller.evaluate('persistent_term:get(at_start)'), `{${members.length},true}`)
    members.push(caller)
  }
  return { members, start, join }
}

/** Opens sockets on which the connection, and each response, take this much longer. */
function delayedBy(roundTripMs: number): OpenSocket {
  return async (endpoint, wait) => {
    await delay(roundTripMs)
    const socket = await openTcp(endpoint, wait)
    const readable = new PassThrough()
    socket.on('data', (chunk) => setTimeout(() => readable.write(chunk), roundTripMs))
    socket.on('error', () => {}).on('close', () => setTimeout(() => readable.end(), roundTripMs))
    const write = (chunk, _encoding, done) => void socket.write(chunk, () => done())
    const far = new Duplex({ read() {}, write, allowHalfOpen: false }).on('close', () => socket.destroy())
    readable.on('data', (chunk) => far.push(chunk)).on('end', () => far.push(null))
    return far
  }
}

suite('A controller that is far from its nodes', { skip: missingPrograms('erl', 'epmd'), timeout: 300_000 }, () => {
  test('joins its first boot caller in at most 10 round trips, none of them for its own connection to the caller', async (t) => {
    // A request that begins after the response to another is one round trip later.
    let trips = 0
    let isBooting = false
    const counted = (request) => {
      return (...args) => {
        const own = trips + 1
        const result = request(...args)
        return result instanceof Promise ? result.finally(() => (trips = Math.max(trips, own))) : result
      }
    }
    const wrap = (real: Connector): Connector => ({
      async watch(record, options) {
        if (isBooting) await new Promise(() => {})
        return new Proxy(await real.watch(record, options), {
          get: (watched, key) => (typeof watched[key] === 'function' ? counted(watched[key]) : watched[key]),
        })
      },
    })
    const { join } = await startCluster(t, 3, { wrap })
    ;[trips, isBooting] = [0, true]
    await join()
    assert.ok(trips > 0 && TRIPS_OF_THE_CALL + trips <= 10, `${trips} round trips after the call`)
  })

  test('sends a member no code when another node joins, also if its own dial outlasts a heartbeat', async (t) => {
    const sockets = []
    const openSocket: OpenSocket = async (endpoint, wait) => {
      sockets.push(await openTcp(endpoint, wait))
      return sockets.at(-1)
    }
    let isBooting = false
    let heartbeats = 0
    const wrap = (real: Connector): Connector => ({
      async watch(record, options) {
        if (isBooting) await new Promise(() => {})
        function onHeartbeat() {
          heartbeats++
          options.onHeartbeat()
        }
        return await real.watch(record, { ...options, onHeartbeat })
      },
    })
    const { join } = await startCluster(t, 3, { openSocket, wrap })
    const before = new Map(sockets.filter(({ destroyed }) => !destroyed).map((each) => [each, each.bytesWritten]))
    isBooting = true
    await join()
    heartbeats = 0
    await until('a heartbeat that was sent after the join', () => heartbeats > 3)
    const sent = Array.from(before, ([{ bytesWritten }, earlier]) => bytesWritten - earlier)
    // The member that relays the sync gets about 1,100 bytes of requests, and the others about 600.
    assert.ok(sent.filter(Boolean).length === 3 && Math.max(...sent) < 2_000, `${sent.join(', ')} bytes`)
  })

  test('redials a restarted node in the background at a round trip time of 280 ms', async (t) => {
    const { members, start } = await startCluster(t, 1, { openSocket: delayedBy(280) })
    await members[0].kill()
    const restarted = await start(1)
    await until('a watcher', async () => (await restarted.evaluate('is_pid(whereis(rollcall_controller))')) === 'true')
  })
})
