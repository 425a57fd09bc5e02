import assert from 'node:assert/strict'
import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test, type TestContext } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { type Agent, createAgent } from '../../../../agent/agent.ts'
import { type MemberNode, startMember } from '../../../../beam/member.ts'
import { createSidecar } from '../../../../agent/distributions/sidecar/sidecar.ts'
import type { Distribution } from '../../../../agent/distributions/distribution.ts'
import { distributionOf } from '../../../../agent/distributions/member.ts'
import type { AgentEvent } from '../../../../agent/state/event-types.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { parseDuration } from '../../../../core/schema/duration.ts'
import { type Epmd, type Peer, startEpmd, startErl } from '../erlang.ts'
import { missingReleases, releases } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'

// How long the test watches the mesh. SOAK=10m finds more than the default.
const SOAK_MS = parseDuration(process.env.SOAK ?? '30s') ?? 30_000
const cookie = 'mixed'
const installed = releases.filter((otp) => missingReleases([otp]) === false)
const erlang = ['e1', 'e2', 'e3', 'e4'].map((name) => `${name}@127.0.0.1`)
const javascript = ['j1', 'j2'].map((name) => `${name}@127.0.0.1`)
const all = [...erlang, ...javascript]
const SILENT = { debug() {}, info() {}, warn() {}, error() {} }

describe(`a mesh of four Erlang nodes with sidecars, on OTP ${installed.join(', ')}, and two members`, {
  skip: missingPrograms('erl'),
  timeout: SOAK_MS + 600_000,
}, () => {
  let epmd: Epmd
  let directory: string
  const peers = new Map<string, Peer>()
  const members = new Map<string, MemberNode>()
  const agents = new Map<string, Agent>()
  const dials: string[] = []
  const events: string[] = []
  let pendingDials = 0

  before(async () => {
    epmd = await startEpmd()
    directory = await mkdtemp(join(tmpdir(), 'rollcall-mixed-'))
    await list(all)
    for (const [index, node] of erlang.entries()) await startNode(node, installed[index % installed.length])
    for (const name of javascript) members.set(name, await startMember({ name, cookie, epmd: { port: epmd.port } }))
  })

  after(async () => {
    for (const agent of agents.values()) await agent.stop()
    for (const member of members.values()) await member.stop()
    for (const peer of peers.values()) await peer.kill()
    await epmd.stop()
    await rm(directory, { recursive: true })
  })

  async function startNode(name: string, otp: string | undefined): Promise<void> {
    peers.set(name, await startErl({ name, cookie, epmdPort: epmd.port, ...(otp !== undefined && { otp }) }))
  }

  /** Sets the nodes that the source lists, in one atomic step. */
  async function list(nodes: readonly string[]): Promise<void> {
    await writeFile(join(directory, 'next'), nodes.join('\n'))
    await rename(join(directory, 'next'), join(directory, 'nodes'))
  }

  async function startAgent(node: string): Promise<void> {
    const raw = {
      node,
      distribution: { beam: { cookie, epmd: { port: epmd.port } } },
      topologies: {
        web: {
          interval: '1s',
          sources: [{ exec: { command: ['cat', join(directory, 'nodes')] } }],
          policy: { disconnect: 'absent', grace: '3s', budget: 0.5 },
        },
      },
    }
    const config = parseConfig(raw, { file: 'mixed.yaml', env: {} })
    const member = members.get(node)
    const beam = config.distribution
    assert.ok(beam !== undefined && 'beam' in beam)
    const distribution =
      member === undefined ? createSidecar(beam.beam, { self: node, log: SILENT, env: {} }) : distributionOf(member)
    const agent = createAgent(config, { log: SILENT, distribution: counted(distribution) })
    agent.on('*', (event: AgentEvent) => {
      const about = 'node' in event ? event.node : ''
      events.push(`${node}: ${event.type} ${about} ${event.message} (${Math.round(performance.now())} ms)`)
    })
    agents.set(node, agent)
    await agent.start()
  }

  function counted(distribution: Distribution): Distribution {
    return {
      ...distribution,
      async connect(node, options) {
        dials.push(`${distribution.self} dials ${node}`)
        pendingDials++
        try {
          await distribution.connect(node, options)
        } finally {
          pendingDials--
        }
      },
    }
  }

  async function linksOf(node: string): Promise<string[]> {
    const member = members.get(node)
    if (member !== undefined) return member.nodes().toSorted()
    const text = (await peers.get(node)?.evaluate('lists:sort(nodes(connected))')) ?? ''
    // The sidecars' own connections do not count.
    return [...text.matchAll(/'([^']+)'/g)].flatMap(([, name = '']) => (name.startsWith('remsh-') ? [] : name))
  }

  async function isMesh(nodes: readonly string[]): Promise<boolean> {
    for (const node of nodes) {
      if ((await linksOf(node)).join() !== nodes.filter((other) => other !== node).join()) return false
    }
    return true
  }

  /**
   * The connections between these nodes that were dialled or lost. Agents learn of a removal at different times, and the later ones still
   * dial the removed node, which is not counted here.
   */
  function changesAmong(nodes: readonly string[]): string[] {
    const among = nodes.join('|')
    const pattern = new RegExp(`^(${among})(: nodedown| dials) (${among})( |$)`)
    return [...dials, ...events].filter((event) => pattern.test(event))
  }

  const story = () => [...dials, ...events].join('\n')

  /** Waits until every agent has seen all nodes in its source and in its connections, and no dial is pending. The mesh can be full before that. */
  async function untilIdle(): Promise<void> {
    const isIdle = (agent: Agent) => {
      const plan = agent.plan()
      if (plan === undefined || plan.leave || plan.topologies.web?.sources.exec?.members !== all.length) return false
      // A peer with a leave notice is neither dialled nor held, so only the state shows that it has no connection.
      if (Object.values(plan.state.peers).some(({ linked }) => linked !== true)) return false
      return plan.connect.length + plan.disconnect.length + plan.hold.length === 0
    }
    await until('plans that want nothing', () => pendingDials === 0 && [...agents.values()].every(isIdle), {
      hint: story,
    })
  }

  test('forms', async (t: TestContext) => {
    const startedAt = performance.now()
    await Promise.all(all.map(startAgent))
    await until('the mesh', () => isMesh(all), { hint: story })
    t.diagnostic(
      `formed ${Math.round(performance.now() - startedAt)} ms after the agents started, with ${dials.length} dials`,
    )
  })

  test('is stable without a dial and without a lost connection', async (t) => {
    await untilIdle()
    dials.length = events.length = 0
    await setTimeout(SOAK_MS)
    assert.deepEqual([dials, events], [[], []])
    assert.ok(await isMesh(all))
    t.diagnostic(`watched for ${SOAK_MS} ms`)
  })

  test('loses exactly the member that is removed', async () => {
    const left = all.filter((node) => node !== 'j2@127.0.0.1')
    await list(left)
    await until('j2 is out', async () => (await linksOf('j2@127.0.0.1')).length === 0 && (await isMesh(left)), {
      hint: story,
    })
    assert.deepEqual(changesAmong(left), [])
  })

  test('loses exactly the Erlang node that is removed', async () => {
    const left = ['e1', 'e2', 'e4', 'j1'].map((name) => `${name}@127.0.0.1`)
    await list(left)
    await until('e3 is out', async () => (await linksOf('e3@127.0.0.1')).length === 0 && (await isMesh(left)), {
      hint: story,
    })
    assert.deepEqual(changesAmong(left), [])
  })

  test('connects both again when they are listed again', async () => {
    await list(all)
    await until('the whole mesh', () => isMesh(all), { hint: story })
  })

  test('stays whole while each Erlang node is replaced by one on the newest OTP', async () => {
    for (const node of erlang) {
      await untilIdle()
      dials.length = events.length = 0
      await agents.get(node)?.stop()
      await peers.get(node)?.kill()
      await startNode(node, installed.at(-1))
      await startAgent(node)
      await until(`${node} is back`, () => isMesh(all), { hint: story })
      assert.deepEqual(changesAmong(all.filter((other) => other !== node)), [])
    }
  })
})
