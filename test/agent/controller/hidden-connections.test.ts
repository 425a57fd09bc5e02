import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createController } from '../../../agent/controller/controller.ts'
import { AnyCodeError } from '../../../core/common/error.ts'
import { DIAL_ERRORS } from '../../../core/model/dial-errors.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const NODE = 'a@10.0.0.1'
const ADDRESS = { host: '10.0.0.1', port: 9100 }
const MAX_WAIT_MS = 10_000

/** A controller whose plan dials its node only once, as when the members report a connection to that node. */
async function dialOnce(t, fault) {
  const manual = createManualClock()
  const clock = { ...manual, now: () => manual.now() + world.clockOffsetMs }
  const world = { fault, dials: [], clockOffsetMs: 0 }
  const connector = {
    async watch({ address }, { signal, onHandshake, onEnd }) {
      world.dials.push(address)
      if (world.fault === 'hangs') await clock.sleep(Infinity, signal)
      signal.throwIfAborted()
      if (world.fault === 'ends') onEnd()
      else if (world.fault !== undefined) throw new AnyCodeError(world.fault, 'The dial has failed.')
      onHandshake({ creation: 1, cookie: 'secret' })
      // It responds to no heartbeat, but its epmd lists it.
      const calls = { sendHeartbeat() {}, setListed() {}, isRegistered: async () => true, close: onEnd }
      return { creation: 1, links: new Map(), ...calls }
    },
  }
  const seams = { self: 'rollcall@ops', log: createFakeLog(), env: {}, clock, connector }
  const controller = createController({ mode: 'controller', cookie: 'secret' }, seams)
  t.after(() => controller.close())
  function list(address, nodes = new Set([NODE])) {
    const addresses = new Map(address && [[NODE, address]])
    controller.track({ known: nodes, listed: nodes, addresses, sources: 'pending' })
  }
  list(ADDRESS)
  void Promise.allSettled([controller.connect(NODE, { address: ADDRESS, signal: t.signal })])
  await clock.advance(0)
  return { world, clock, list, isConnected: () => controller.creationOf(NODE) !== undefined }
}

test('a controller reaches a node within maxWait after a repair, whatever the error was', async (t) => {
  for (const fault of [...Object.keys(DIAL_ERRORS), 'internal', 'ends']) {
    const { world, clock, isConnected } = await dialOnce(t, fault)
    await clock.advance(2_000)
    assert.equal(isConnected(), false, fault)
    world.fault = undefined
    await clock.advance(MAX_WAIT_MS)
    assert.equal(isConnected(), true, fault)
  }
})

for (const code of ['cookie_rejected', 'handshake_closed', 'rpc_failed']) {
  test(`a running node that keeps failing is redialled once per maxWait: ${code}`, async (t) => {
    const { world, clock } = await dialOnce(t, code)
    await clock.advance(MAX_WAIT_MS)
    world.dials.length = 0
    await clock.advance(6 * MAX_WAIT_MS)
    assert.equal(world.dials.length, 6)
  })
}

for (const [change, address] of Object.entries({
  'another host': { ...ADDRESS, host: '10.0.0.2' },
  'another port': { ...ADDRESS, port: 9200 },
  'no address': undefined,
})) {
  test(`a wait or a hanging dial ends when the node is listed with ${change}`, async (t) => {
    for (const fault of ['wrong_node', 'hangs']) {
      const { world, clock, list, isConnected } = await dialOnce(t, fault)
      world.fault = undefined
      list(address)
      await clock.advance(0)
      assert.deepEqual([world.dials, isConnected()], [[ADDRESS, address], true], fault)
    }
  })
}

test('a node that hangs keeps its connection until it is listed at another address', async (t) => {
  const { world, clock, list } = await dialOnce(t, undefined)
  await clock.advance(20_000)
  const moved = { ...ADDRESS, port: 9200 }
  list(moved)
  await clock.advance(5_000)
  assert.deepEqual(world.dials, [ADDRESS, moved])
})

test('a clock that is set back does not lengthen a wait', async (t) => {
  const { world, clock, isConnected } = await dialOnce(t, 'cookie_rejected')
  Object.assign(world, { fault: undefined, clockOffsetMs: -3_600_000 })
  await clock.advance(MAX_WAIT_MS)
  assert.ok(isConnected())
})

test('a node that the plan has forgotten is not dialled again', async (t) => {
  for (const fault of ['not_registered', 'hangs']) {
    const { world, clock, list } = await dialOnce(t, fault)
    list(undefined, new Set())
    await clock.advance(2 * MAX_WAIT_MS)
    assert.equal(world.dials.length, 1, fault)
  }
})
