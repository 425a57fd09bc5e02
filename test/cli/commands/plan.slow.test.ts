import assert from 'node:assert/strict'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { createAgent } from '../../../agent/agent.ts'
import type { Distribution } from '../../../agent/distributions/distribution.ts'
import { plan } from '../../../cli/commands/plan.ts'
import { RollcallError } from '../../../core/common/error.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { captureOutput } from '../../support/capture-output.ts'
import { createFakeDriver, createFakeLog, createFakeMesh, listing, type NodeBehaviour } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const [SELF, B, C, D] = ['a@10.0.0.1', 'b@10.0.0.2', 'c@10.0.0.3', 'd@10.0.0.4'] as const
const ALL = [SELF, B, C, D]

/** An agent whose source lists ALL at first. `planWith` runs the command with a config that lists other nodes, or has other topologies. */
async function setUp(t: TestContext, mesh: Partial<Distribution> = {}, node: NodeBehaviour = {}) {
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-plan-'))
  const [file, state] = [join(directory, 'rollcall.yaml'), join(directory, 'state.json')]
  const base = { node: SELF, agent: { control: join(directory, 'control.sock'), state } }
  const topologyOf = (nodes: readonly string[]) => ({
    sources: [{ static: { nodes } }],
    policy: { disconnect: 'absent' },
  })
  const clock = createManualClock()
  let listed: string[] = ALL
  const agent = createAgent(parseConfig({ ...base, topologies: { web: topologyOf(ALL) } }, { file, env: {} }), {
    distribution: createFakeDriver(createFakeMesh(SELF, mesh), node),
    loadSource: async () => listing(() => listed),
    clock,
    log: createFakeLog(),
  })
  t.after(async () => {
    await agent.stop()
    await rm(directory, { recursive: true })
  })
  await agent.start()
  await clock.advance(1_000)

  async function list(nodes: string[]): Promise<void> {
    listed = nodes
    await clock.advance(20_000)
  }
  async function planWith(nodes: readonly string[], config: object = {}, options: object = {}) {
    await writeFile(file, JSON.stringify({ ...base, topologies: { web: topologyOf(nodes) }, ...config }))
    return await captureOutput(t, () => plan({ config: file, logLevel: 'silent', ...options }))
  }
  return { agent, clock, state, list, planWith }
}

test('plan shows the removal that the running agent counts down to', async (t) => {
  const { list, planWith } = await setUp(t)
  await list([SELF, B, C])
  const [, text] = await planWith([SELF, B, C])
  assert.match(
    text,
    /^web {2}formed, 3 of 3 peers connected\n {2}static {2}complete, 3 members\nhold +d@10\.0\.0\.4 .*grace/m,
  )
  const [, json] = await planWith([SELF, B, C], {}, { json: true })
  assert.deepEqual(
    JSON.parse(json).hold.map(({ node, reason }) => [node, reason]),
    [[D, 'grace']],
  )
})

test('plan names the error of each dial of the running agent', async (t) => {
  const connect = async (node: string) => {
    if (node === C) throw new RollcallError('cookie_rejected', 'It has another cookie.')
  }
  const { planWith } = await setUp(t, { connect })
  const [, text] = await planWith(ALL)
  assert.match(text, /formed, 2 of 3 peers connected; missing: c@10\.0\.0\.3 \(cookie_rejected\)\n/)
  assert.match(text, /^\w+ +c@10\.0\.0\.3 .*: It has another cookie\.$/m)
})

test('plan shows what a new config changes beside the running agent', async (t) => {
  const { planWith } = await setUp(t)
  const [, text] = await planWith([SELF, B, C, 'e@10.0.0.5'])
  assert.match(text, /3 of 4 peers connected; missing: e@10\.0\.0\.5\n/)
  assert.match(text, /\nconnect +e@10\.0\.0\.5 .*\nunlisted +d@10\.0\.0\.4 .*\n$/)
})

test('plan does not promise to dial a node that has sent a leave notice', async (t) => {
  const connect = async (node: string) => {
    if (node === D) throw new RollcallError('not_registered', 'It has stopped.')
  }
  const farewells: Record<string, number> = {}
  const { clock, planWith } = await setUp(t, { connect }, { leaveNotices: () => farewells })
  farewells[D] = 0
  await clock.advance(20_000)
  assert.match((await planWith(ALL))[1], /2 of 2 peers connected\n.*\nnothing to do\n$/)
})

test('plan says that the agent is paused, and that no source lists its node any more', async (t) => {
  const { agent, list, planWith } = await setUp(t)
  agent.pause()
  await list([B, C, D, 'e@10.0.0.5'])
  const [, text] = await planWith([B, C, D, 'e@10.0.0.5'])
  assert.match(text, /\npaused .*\nhold +e@10\.0\.0\.5 {2}the agent is paused\n/)
  assert.match(text, /^note +.*this node/im)
})

test('plan continues from the state file of a stopped agent, and does not write it', async (t) => {
  const { agent, state, list, planWith } = await setUp(t)
  await list([SELF, B, C])
  await agent.stop()
  const before = await readFile(state, 'utf8')
  const distribution = { exec: { connect: ['false'], disconnect: ['false'], list: ['printf', '%s\\n', B, C, D] } }
  const [, text] = await planWith([SELF, B, C], { distribution })
  assert.match(text, /\ncontinuing from .*state\.json.*\nhold +d@10\.0\.0\.4 .*grace/s)
  assert.equal(await readFile(state, 'utf8'), before)
  const [, assumed] = await planWith([SELF, B, C], { distribution }, { connected: [B, C, D].join() })
  assert.match(assumed, /\nnothing to do\n$/)
})

test('plan works for a user who cannot read the state file', async (t) => {
  const { agent, state, planWith } = await setUp(t)
  await agent.stop()
  await rm(state)
  await mkdir(state)
  const [code, text] = await planWith([SELF, B])
  assert.equal(code, 0)
  assert.match(text, /^connect +b@10\.0\.0\.2/m)
})

test('plan never says that there is nothing to do if a source has failed', async (t) => {
  const { planWith } = await setUp(t)
  const [code, text] = await planWith([], { topologies: { web: { sources: [{ exec: { command: ['false'] } }] } } })
  assert.equal(code, 1)
  assert.match(text, /\nunknown +exec failed, .*\n$/)
  assert.doesNotMatch(text, /nothing to do/)
})
