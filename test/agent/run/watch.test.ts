import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createAgent } from '../../../agent/agent.ts'
import { createLeaseKeeper } from '../../../clients/typescript/lease.ts'
import { AnyCodeError } from '../../../core/common/error.ts'
import { configOf, createFakeLog, createFakeMesh } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const SELF = 'a@10.0.0.1'

/** An agent whose source renews a lease in the background, and responds once, a second after each start. */
function setUp(t: TestContext, error?: string) {
  const clock = createManualClock()
  const log = createFakeLog()
  const node = { error, status: 'up' }
  let count = 0
  const client = { register: async () => ({ ttlMs: 30_000, count: count++ }) }
  const lease = createLeaseKeeper({ client, source: 's', self: SELF, address() {}, clock, log, id: () => '1' })
  const source = {
    periodMs: Infinity,
    async look(_options, { signal }) {
      await lease.announce(signal)
      await clock.sleep(1_000, signal)
      const members = [
        { node: SELF, status: node.status },
        { node: 'b@10.0.0.2', status: 'up' },
      ]
      return { source: 's', at: clock.now(), outcome: 'complete', members }
    },
    async *watch(options, context) {
      const observation = await this.look(options, context)
      const renewing = lease.keep(context.signal)
      yield observation
      await renewing
    },
    async leave() {},
  }
  const mesh = createFakeMesh(SELF, {
    async list() {
      if (node.error !== undefined) throw new AnyCodeError(node.error, 'No list.')
      return [...mesh.links]
    },
  })
  const { config, loadSource } = configOf({ s: source })
  const agent = createAgent(config, { log, clock, distribution: mesh, loadSource })
  t.after(() => agent.stop())

  async function registrationsIn(ms: number): Promise<number> {
    await clock.advance(ms)
    const since = count
    count = 0
    return since
  }

  return { agent, node, mesh, clock, registrationsIn }
}

for (const code of ['not_registered', 'epmd_unreachable', 'wrong_node', 'program_failed']) {
  test(`a node is not registered while its list fails with ${code}, and again as soon as it runs`, async (t) => {
    const { agent, node, registrationsIn } = setUp(t, code)
    await agent.start()
    for (let starts = 0; starts < 2; starts++) {
      assert.equal(await registrationsIn(30_000), 0)
      node.error = undefined
      assert.equal(await registrationsIn(6_000), 1)
      node.error = code
      await registrationsIn(6_000)
    }
  })
}

for (const code of ['timeout', 'handshake_timeout', 'cookie_rejected']) {
  test(`a running node keeps its lease while its list fails with ${code}`, async (t) => {
    const { agent, node, registrationsIn } = setUp(t)
    await agent.start()
    await registrationsIn(2_000)
    node.error = code
    assert.ok((await registrationsIn(60_000)) >= 4)
  })
}

test('a restarted node does not leave because of the response from before it stopped', async (t) => {
  const { agent, node, mesh, clock } = setUp(t)
  node.status = 'leaving'
  await agent.start()
  await clock.advance(58_000)
  node.error = 'not_registered'
  await clock.advance(20_000)
  Object.assign(node, { error: undefined, status: 'up' })
  await clock.advance(10_000)
  assert.ok(!mesh.calls.includes('leave'))
})

test('a single round registers no node that is down, and does not blame the source', async (t) => {
  const { agent, registrationsIn } = setUp(t, 'not_registered')
  const round = agent.discover()
  assert.equal(await registrationsIn(31_000), 0)
  assert.ok((await round).errors.every(({ source }) => source === undefined))
})

test('a single round registers a node that starts during it', async (t) => {
  const { agent, node, registrationsIn } = setUp(t, 'not_registered')
  const round = agent.discover()
  await registrationsIn(5_000)
  node.error = undefined
  assert.equal(await registrationsIn(10_000), 1)
  assert.deepEqual((await round).errors, [])
})
