import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { type TestContext, test } from 'node:test'
import { assembleAgent } from '../../../agent/agent.ts'
import { AnyCodeError } from '../../../core/common/error.ts'
import {
  complete,
  configOf,
  createFakeController,
  createFakeDriver,
  createFakeLog,
  createFakeMesh,
  looking,
} from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const [A, B, C, D] = ['a@10.0.0.1', 'a@10.0.0.2', 'a@10.0.0.3', 'a@10.0.0.4']

/** A cluster of four nodes. Its agents are controllers, or the sidecars of A. */
function setUp(t: TestContext, { isController = false, ...options } = {}) {
  const clock = createManualClock()
  const log = createFakeLog()
  const world = { listed: [A, B, C, D], unnamed: [], errors: new Map() }
  const mesh = createFakeMesh(A, { connect: async (node) => reach(node) })
  const base = isController ? createFakeController(mesh) : createFakeDriver(mesh)
  const source = looking(async () => ({ ...complete('s', clock.now(), world.listed), unnamed: world.unnamed }))
  const { config, loadSource } = configOf({ s: source }, options)

  function reach(node): void {
    if (world.errors.has(node)) throw new AnyCodeError(world.errors.get(node), 'No reply. Check the firewall.')
  }

  async function report() {
    if (!isController) reach(A)
    return await base.report()
  }

  function create() {
    const driver = { ...base, report, self: isController ? 'controller@h' : A }
    const assembled = assembleAgent(config, { log, clock, driver, loadSource })
    t.after(() => assembled.agent.stop())
    return assembled
  }

  function stop(node): void {
    world.errors.set(node, 'epmd_unreachable')
    mesh.links.delete(node)
  }

  /** The types of the warnings that were logged by the end of this time, and not returned before. */
  async function warningsAfter(ms: number): Promise<string[]> {
    await clock.advance(ms)
    const warnings = log.lines.splice(0).filter((line) => line.startsWith('warn'))
    return warnings.map((line) => line.split(' ')[1] || line)
  }

  return {
    world,
    clock,
    log,
    stop,
    warningsAfter,
    start: async () => {
      const { agent, view } = create()
      await agent.start()
      await clock.advance(1_000)
      return view
    },
    runOnce: async () => {
      const { agent } = create()
      const run = { isDone: false }
      const round = agent.discover({ timeoutMs: Infinity }).finally(() => (run.isDone = true))
      // The clock must stand still while the state file is read.
      while (!run.isDone) await clock.advance(agent.plan() === undefined ? 0 : 20)
      await round
      await agent.stop()
      return await warningsAfter(0)
    },
  }
}

for (const [who, isController] of [
  ['a sidecar', false],
  ['a controller', true],
]) {
  test(`${who} counts the failed dial of a node that stops before it is delisted, and does not warn`, async (t) => {
    const { world, clock, log, start, stop, warningsAfter } = setUp(t, { isController })
    const { events } = await start()
    stop(D)
    await clock.advance(35_000)
    assert.match(log.lines.join('\n'), /^info dial_failed No reply\. The node/m)
    assert.doesNotMatch(log.lines.join('\n'), /firewall/)
    world.listed = [A, B, C]
    assert.deepEqual(await warningsAfter(70_000), [])
    assert.equal(events.counts().get('dial_failed'), 1)
  })

  test(`${who} is quiet in a scale-down to one node, and when a node is listed again before it runs`, async (t) => {
    const { world, clock, start, stop, warningsAfter } = setUp(t, { isController })
    await start()
    world.listed = [A]
    await clock.advance(20_000)
    for (const node of [B, C, D]) stop(node)
    await clock.advance(80_000)
    world.listed = [A, B]
    await clock.advance(15_000)
    world.errors.delete(B)
    assert.deepEqual(await warningsAfter(70_000), [])
  })

  test(`${who} warns once about a listed node that stays away, without a second event`, async (t) => {
    const { start, stop, warningsAfter } = setUp(t, { isController })
    const { events } = await start()
    stop(D)
    assert.deepEqual(await warningsAfter(55_000), [])
    assert.deepEqual(await warningsAfter(100_000), ['dial_failed'])
    assert.equal(events.counts().get('dial_failed'), 1)
  })

  test(`${who} warns at once about a wrong cookie`, async (t) => {
    const { world, start, warningsAfter } = setUp(t, { isController })
    world.errors.set(D, 'cookie_rejected')
    await start()
    assert.deepEqual(await warningsAfter(0), ['dial_failed'])
  })

  test(`the cron job of ${who} warns in each run once a listed node has been away for a minute`, async (t) => {
    const directory = await mkdtemp(`${tmpdir()}/rollcall-`)
    t.after(() => rm(directory, { recursive: true }))
    const { world, clock, stop, runOnce } = setUp(t, { isController, agent: { state: `${directory}/state.json` } })
    stop(C)
    stop(D)
    assert.deepEqual(await runOnce(), [])
    world.listed = [A, B, C]
    await clock.advance(60_000)
    assert.deepEqual(await runOnce(), ['dial_failed'])
    assert.deepEqual(await runOnce(), ['dial_failed'])
  })
}

test('a slow source has three intervals to drop a stopped node', async (t) => {
  const { start, stop, warningsAfter } = setUp(t, { intervalMs: 60_000 })
  stop(D)
  await start()
  assert.deepEqual(await warningsAfter(175_000), [])
  assert.deepEqual(await warningsAfter(20_000), ['dial_failed'])
})

test('a single run without a state file cannot wait, and warns when it ends', async (t) => {
  const { stop, runOnce } = setUp(t)
  stop(D)
  assert.deepEqual(await runOnce(), ['dial_failed'])
})

test('an empty list is a warning after a minute, unless minPeers is 0', async (t) => {
  for (const minPeers of [undefined, 0]) {
    const { world, start, stop, warningsAfter } = setUp(t, { isController: true, policy: { minPeers } })
    await start()
    world.listed = []
    for (const node of [A, B, C, D]) stop(node)
    assert.deepEqual(await warningsAfter(80_000), minPeers === 0 ? [] : ['source_doubted'])
  }
})

for (const [listed, isController, expected] of [
  [[A], true, ['limit_reached', 'guard_raised']],
  [[A], false, ['source_doubted']],
]) {
  test(`delisted nodes that stay connected for a minute cause ${expected.join(' and ')}`, async (t) => {
    const { world, start, warningsAfter } = setUp(t, { isController })
    await start()
    world.listed = listed
    assert.deepEqual(await warningsAfter(55_000), [])
    assert.deepEqual(await warningsAfter(20_000), expected)
  })
}

test('a short confirm does not remove nodes before the warning', async (t) => {
  const { world, start, warningsAfter } = setUp(t, { policy: { grace: 20_000, confirm: 30_000 } })
  await start()
  world.listed = [A, B]
  assert.deepEqual(await warningsAfter(29_000), ['guard_raised'])
})

test('a sidecar waits a minute for its node to start, and then for it to be listed', async (t) => {
  const { world, start, stop, warningsAfter } = setUp(t)
  world.listed = [B, C]
  stop(A)
  await start()
  assert.deepEqual(await warningsAfter(55_000), [])
  assert.deepEqual(await warningsAfter(15_000), ['distribution_unreachable'])
  world.errors.clear()
  assert.deepEqual(await warningsAfter(55_000), [])
  assert.deepEqual(await warningsAfter(25_000), ['self_not_listed'])
})

test('a listed address that does not reply is a warning after a minute', async (t) => {
  const { world, start, warningsAfter } = setUp(t, { isController: true })
  world.unnamed = [{ host: '10.0.0.9', code: 'epmd_unreachable', message: 'No reply.', reach: 'silent', since: 0 }]
  await start()
  assert.deepEqual(await warningsAfter(55_000), [])
  assert.match((await warningsAfter(15_000)).join(), /No reply from 10\.0\.0\.9 .*firewall/)
})
