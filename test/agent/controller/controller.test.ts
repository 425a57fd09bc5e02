import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { assembleAgent } from '../../../agent/agent.ts'
import { describeStatus } from '../../../cli/commands/status.ts'
import type { RecentEvent } from '../../../agent/run/events.ts'
import { CLUSTER_ROLE } from '../../../agent/state/role.ts'
import { statusOf } from '../../../agent/status/status.ts'
import { RollcallError } from '../../../core/common/error.ts'
import {
  configOf,
  createFakeController,
  createFakeLog,
  createFakeMesh,
  createFakeView,
  listing,
} from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const SELF = 'rollcall@ops'
const [B, C, D] = ['b@10.0.0.2', 'c@10.0.0.3', 'd@10.0.0.4'] as const

/** A controller that has started, with the test's clock and mesh. The nodes in `refused` reject its cookie. */
async function setUp(t: TestContext, { refused = [] as string[] } = {}) {
  const clock = createManualClock()
  const distribution = createFakeMesh(SELF, {
    async connect(node) {
      if (refused.includes(node)) throw new RollcallError('cookie_rejected', 'The cookie was rejected.')
    },
  })
  const { config, loadSource } = configOf({ dns: listing(() => [B, C, D]) })
  const driver = createFakeController(distribution)
  const { agent } = assembleAgent({ ...config, node: SELF }, { log: createFakeLog(), clock, driver, loadSource })
  const events: RecentEvent[] = []
  agent.on('*', (event) => void events.push(event))
  t.after(() => agent.stop())
  await agent.start()
  await clock.advance(1_000)
  return { agent, clock, mesh: distribution, events }
}

test('the events and the readiness of a controller are about the whole cluster', async (t) => {
  const { agent, clock, mesh, events } = await setUp(t, { refused: [D] })
  assert.deepEqual(agent.missing(), [])
  const messages = () => events.map(({ type, node = '', message }) => `${type} ${node} ${message}`)
  assert.ok(messages().includes(`nodeup ${B} node connected to all others`), messages().join('\n'))
  assert.ok(!messages().some((message) => message.startsWith('self_not_listed')))

  mesh.links.delete(C)
  refuseAll(mesh)
  await clock.advance(10_000)
  assert.ok(messages().includes(`nodedown ${C} node no longer connected to all others`), messages().join('\n'))
  // A single node is not a cluster, even if there was one before.
  assert.match(agent.missing()[0] ?? '', /^web: 1 of 3 members .*at least 2\b/)
})

function refuseAll(mesh: { connect: unknown }): void {
  mesh.connect = () => Promise.reject(new RollcallError('not_registered', 'The node is not registered.'))
}

test('a controller cannot leave, and says what to do instead', async (t) => {
  const { agent, mesh } = await setUp(t)
  await assert.rejects(agent.leave(), { code: 'config', message: /controller cannot leave.* its source/ })
  await agent.stop()
  assert.equal(mesh.calls.includes('leave'), false)
})

test('the status of a controller is about its cluster', () => {
  const view = createFakeView({ self: SELF, role: CLUSTER_ROLE })
  const status = statusOf(view.snapshot(), [])
  assert.equal(status.controller, true)
  const peers = [
    { node: B, state: 'connected' },
    { node: C, state: 'dialling' },
  ] as const
  const lines = describeStatus({ ...status, peers: [...peers] })
  assert.match(
    lines[0] ?? '',
    /^Controller rollcall@ops .*: not formed, 1 of 2 nodes connected; missing: c@10\.0\.0\.3$/,
  )
})
