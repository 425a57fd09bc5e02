import assert from 'node:assert/strict'
import { after, before, describe, test, type TestContext } from 'node:test'
import { createAgent } from '../../../../agent/agent.ts'
import type { AgentEvent, AgentEventType } from '../../../../agent/state/event-types.ts'
import type { AgentPlan } from '../../../../agent/state/agent-plan.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { type Epmd, type Peer, startEpmd, startErl } from '../erlang.ts'
import { freePort } from '../../../support/free-ports.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'

const COOKIE = 'secret'

describe('why a node is not connected', { skip: missingPrograms('erl', 'epmd'), timeout: 120_000 }, () => {
  let epmd: Epmd
  let own: Peer
  let stranger: Peer

  before(async () => {
    epmd = await startEpmd()
    const epmdPort = epmd.port
    own = await startErl({ name: 'own@127.0.0.2', cookie: COOKIE, epmdPort })
    stranger = await startErl({ name: 'stranger@127.0.0.3', cookie: 'another', epmdPort })
  })
  after(async () => {
    await Promise.all([own?.kill(), stranger?.kill()])
    await epmd?.stop()
  })

  /** Starts an agent for this node. It uses the given name, if any. */
  async function start(t: TestContext, { name, policy = {} }: { name?: string; policy?: object } = {}) {
    const listen = `127.0.0.1:${await freePort()}`
    const beam = { cookie: COOKIE, epmd: { port: epmd.port }, ...(name !== undefined && { name }) }
    const web = { interval: '1s', sources: [{ static: { nodes: [own.node, stranger.node] } }], policy }
    const raw = { node: own.node, distribution: { beam }, topologies: { web }, agent: { listen } }
    const agent = createAgent(parseConfig(raw, { file: 'rollcall.yaml', env: {} }), { log: createFakeLog() })
    t.after(() => agent.stop())
    const onEvent = (type: AgentEventType) => new Promise<AgentEvent>((resolve) => void agent.on(type, resolve))
    const metrics = async () => (await (await fetch(`http://${listen}/metrics`)).text()).split('\n')
    return { agent, listen, onEvent, metrics }
  }

  test('a peer with another cookie is in the plan with that reason, and in the metrics', async (t) => {
    const { agent, listen, onEvent, metrics } = await start(t)
    const failed = onEvent('dial_failed')
    await agent.start()
    await failed
    const { connect, hold } = (await (await fetch(`http://${listen}/v1/plan`)).json()) as AgentPlan
    const { lastError } = [...connect, ...hold].find(({ node }) => node === stranger.node) ?? {}
    assert.equal(lastError?.code, 'cookie_rejected')
    assert.match(lastError?.message ?? '', /cookie/)
    const lines = await metrics()
    assert.ok(lines.some((line) => /^rollcall_dial_failures_total\{code="cookie_rejected"\} [1-9]/.test(line)))
    for (const line of ['rollcall_distribution_up 1', 'rollcall_peers{state="refused"} 1']) {
      assert.ok(lines.includes(line), `${line}\n${lines.join('\n')}`)
    }
  })

  test('a second agent beside the node causes an event, whether it is refused or takes over', async (t) => {
    const first = await start(t)
    const connected = first.onEvent('member_listed')
    await first.agent.start()
    await connected
    const other = await start(t, { name: 'other@127.0.0.2' })
    const refused = other.onEvent('distribution_unreachable')
    await other.agent.start()
    assert.match((await refused).message, /^(?=.*other agent).*own@127\.0\.0\.2/)
    assert.ok((await other.metrics()).includes('rollcall_distribution_up 0'))
    const response = await fetch(`http://${other.listen}/v1/plan`)
    assert.match(((await response.json()) as { detail: string }).detail, /stop one/i)
    await other.agent.stop()

    const same = await start(t)
    const replaced = same.onEvent('agent_replaced')
    await same.agent.start()
    assert.equal((await replaced).node, own.node)
    assert.ok((await same.metrics()).some((line) => /^rollcall_events_total\{type="agent_replaced"\} [1-9]/.test(line)))
  })

  test('a peer with another cookie logs only the dials of the node, and is connected once its cookie is right', async (t) => {
    const { agent, onEvent } = await start(t, { policy: { maxWait: '100ms' } })
    const connected = onEvent('nodeup')
    const before = stranger.output().length
    const refusals = (name: string) => stranger.output().slice(before).split(`from node '${name}`).length - 1
    await agent.start()
    await until('ten dials', () => refusals(own.node) >= 10)
    assert.equal(refusals('remsh-rollcall-dial-'), 1, 'the check before a dial is made once')
    assert.equal(refusals('remsh-'), 2, 'so is the diagnosis')
    await stranger.evaluate(`erlang:set_cookie(${COOKIE})`)
    assert.equal((await connected).node, stranger.node)
  })
})
