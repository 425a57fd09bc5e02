import assert from 'node:assert/strict'
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, test, type TestContext } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { Plan } from '../../../../core/plan/types.ts'
import { settlingMs } from '../../../lab/sim/bounds.ts'
import { type Census, takeCensus } from '../../../lab/chaos/census.ts'
import { getFrom } from '../../../lab/chaos/get-from.ts'
import {
  diskFull,
  dnsFlapping,
  type Fault,
  functionKilled,
  killed,
  lossy,
  oneWay,
  stopped,
  unplugged,
} from '../../../lab/chaos/faults.ts'
import type { ChaosNode } from '../../../lab/chaos/node.ts'
import { AGENT_PORT, AGENT_TOKEN, INTERVAL_MS, POLICY } from '../../../lab/chaos/settings.ts'
import { BOUND_MS, createWatch, type Watch } from '../../../lab/chaos/watch.ts'
import { createHostedMesh, type HostedMesh } from '../../../lab/chaos/hosted-mesh.ts'
import { missingNamespaces } from '../../../support/namespaces.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'

// 15 hosts on one bridge, each with a node of one mesh: five Erlang nodes, each with an epmd and a sidecar, and ten members. Some find each
// other by DNS, some by the function, and half of them by gossip too. The tests take about 220 s, and the faults 150 s of that.
const skip = missingNamespaces() || missingPrograms('erl', 'named', 'nsupdate', 'nft')

// Longer than the 10 s after which an Erlang node drops a silent peer, and twice the grace.
const FAULT_MS = 12_000
// Longer than the 75 s after which a member drops a silent peer.
const LONG_FAULT_MS = 80_000

describe('a mesh of real processes on 15 hosts', { skip, timeout: 1_800_000 }, () => {
  let mesh: HostedMesh
  let watch: Watch
  let census: Census
  let told: { node: string; what: unknown; at: number }[] = []

  before(async () => {
    mesh = await createHostedMesh({ erlang: 5, members: 10 })
    for (const node of mesh.nodes) {
      node.onLog(({ type, msg }) => told.push({ node: node.name, what: type ?? msg, at: Date.now() }))
    }
    watch = createWatch(mesh.nodes)
    await whole()
    // An agent opens a second connection to the function when a request first overlaps its long poll, and keeps it.
    await until('two connections from each agent to the function', async () => {
      census = await takeCensus(mesh)
      return census.beginning.get('function').sockets > 2 * asking('function').length
    })
  })

  after(async () => await mesh?.end())

  /** The node on this host, from 1. The first five are Erlang nodes. */
  function on(number: number): ChaosNode {
    return mesh.nodes[number - 1] ?? assert.fail(`expected a host ${number}`)
  }

  const asking = (source: string) => mesh.nodes.filter(({ sources }) => sources.includes(source))

  /** Resolves when every node is connected to every other, in both directions, and each agent sees that. */
  async function whole(): Promise<void> {
    let missing: string[] = []
    const isFullyConnected = async () => {
      missing = await watch.look()
      return missing.length === 0 && mesh.nodes.every((node) => node.told.size === mesh.nodes.length - 1)
    }
    const hint = () => [...missing, ...mesh.nodes.map((node) => `${node.name}\n${node.log()}`)].join('\n')
    await until('the mesh to be whole', isFullyConnected, { hint })
  }

  /** Resolves when each of these agents has logged a matching event since that time. */
  async function heard(nodes: readonly ChaosNode[], what: RegExp, since: number): Promise<void> {
    const isSilent = ({ name }: ChaosNode) =>
      !told.some((line) => line.node === name && line.at >= since && what.test(String(line.what)))
    const hint = () =>
      nodes
        .filter(isSilent)
        .map(({ name }) => name)
        .join()
    await until(`${what} from each`, () => !nodes.some(isSilent), { hint })
  }

  /** Resolves when the other nodes have no connection to these. */
  async function missed(...gone: readonly ChaosNode[]): Promise<void> {
    const others = mesh.nodes.filter((node) => !gone.includes(node))
    await until('the others to miss them', async () => {
      const seen = await Promise.all(others.map((node) => node.links()))
      return !seen.some((links) => gone.some(({ name }) => links.has(name)))
    })
  }

  /**
   * Runs the faults until `felt` resolves. Then checks that the mesh is complete again in time, that only the connections affected by the
   * faults were lost, that no process died, and that none has more open handles than before. Returns the number of lost connections by
   * fault.
   */
  async function strike(
    t: TestContext,
    { faults, felt }: { faults: readonly Fault[]; felt: (since: number) => Promise<unknown> },
  ): Promise<Record<string, number>> {
    const before = new Map(watch.explained)
    const [wrongBefore, lateBefore] = [watch.wrong.length, watch.late.length]
    const since = Date.now()
    told = []
    const episodes = await Promise.all(faults.map((fault) => watch.begin(fault)))
    try {
      await felt(since)
      await watch.look()
    } finally {
      await Promise.all(episodes.map((episode) => watch.end(episode)))
    }
    const endedAt = performance.now()
    await whole()
    const wholeMs = Math.round(performance.now() - endedAt)
    assert.deepEqual(watch.wrong.slice(wrongBefore), [])
    assert.deepEqual(watch.late.slice(lateBefore), [])
    assert.deepEqual(await census.died(), [])
    await census.settled()
    const counts = [...watch.explained].map(([kind, count]) => [kind, count - (before.get(kind) ?? 0)] as const)
    const lost = Object.fromEntries(counts.filter(([, count]) => count > 0))
    t.diagnostic(`whole after ${wholeMs} ms, of ${BOUND_MS}; ends of links lost: ${JSON.stringify(lost)}`)
    return lost
  }

  const lasting = () => setTimeout(FAULT_MS)

  test('kill -9 of an Erlang node, of a sidecar and of a member costs only the connections of the two nodes', async (t) => {
    const faults = [killed(on(1), 'erl'), killed(on(2), 'agent'), killed(on(7), 'agent')]
    const lost = await strike(t, { faults, felt: () => missed(on(1), on(7)) })
    // Each of the 13 other nodes loses the connection.
    assert.ok((lost['kill -9 of erl'] ?? 0) >= 13 && (lost['kill -9 of member'] ?? 0) >= 13, JSON.stringify(lost))
  })

  test('kill -9 of epmd costs no connection, and the next epmd has its node', async (t) => {
    const isUnknown = () => until('no answer', async () => !(await on(3).isRegistered()))
    await strike(t, { faults: [killed(on(3), 'epmd')], felt: isUnknown })
    await until('the node to be registered again', () => on(3).isRegistered())
  })

  test('kill -9 of the function costs no connection', async (t) => {
    async function felt(since: number): Promise<void> {
      await heard(asking('function'), /^source_failed$/, since)
      await lasting()
    }
    assert.deepEqual(await strike(t, { faults: [functionKilled(mesh)], felt }), {})
    await heard(asking('function'), /^source_recovered$/, 0)
  })

  test('unstable DNS costs no connection', async (t) => {
    async function felt(since: number): Promise<void> {
      await heard(mesh.nodes, /^source_(failed|doubted)$/, since)
      await lasting()
    }
    assert.deepEqual(await strike(t, { faults: [dnsFlapping(mesh)], felt }), {})
  })

  test('a full disk costs no connection: each agent reports it, and writes its state again when there is room', async (t) => {
    const felt = (since: number) => heard(mesh.nodes, /^state_not_written$/, since)
    assert.deepEqual(await strike(t, { faults: [diskFull(mesh)], felt }), {})
    const roomAt = Date.now()
    const isWritten = async ({ host }: ChaosNode) =>
      (await stat(join(mesh.disk.directory, host.address))).mtimeMs >= roomAt
    await until('all states to be written', async () => !(await Promise.all(mesh.nodes.map(isWritten))).includes(false))
  })

  test('a cable that is unplugged for a while costs the connections of its host', async (t) => {
    const lost = await strike(t, { faults: [unplugged(on(2)), unplugged(on(8))], felt: lasting })
    // The Erlang nodes lose each other and the members on the other side. Two members wait longer.
    assert.ok((lost['link down'] ?? 0) >= 14, JSON.stringify(lost))
  })

  test('loss in one direction costs the connection of the two hosts', async (t) => {
    const faults = [oneWay(mesh, on(3), on(9)), oneWay(mesh, on(10), on(4)), oneWay(mesh, on(11), on(12))]
    const lost = await strike(t, { faults, felt: lasting })
    assert.ok(faults.every((fault) => fault.packets() > 0))
    assert.ok((lost['one-way drop'] ?? 0) > 0, JSON.stringify(lost))
  })

  test('loss in one direction between two Erlang nodes costs no connection of a member', async (t) => {
    const lost = await strike(t, { faults: [oneWay(mesh, on(1), on(2))], felt: lasting })
    assert.ok((lost['one-way drop'] ?? 0) > 0, JSON.stringify(lost))
  })

  test('50% loss costs at most the connections of its host', async (t) => {
    const faults = [lossy(mesh, on(5)), lossy(mesh, on(13))]
    await strike(t, { faults, felt: lasting })
    assert.ok(faults.every((fault) => fault.packets() > 0))
  })

  test('SIGSTOP, and a cable that is unplugged for longer than any tick time, cost the connections of their hosts', async (t) => {
    const faults = [stopped(on(4), 'erl'), stopped(on(5), 'agent'), stopped(on(14), 'agent'), unplugged(on(12))]
    const lost = await strike(t, { faults, felt: () => setTimeout(LONG_FAULT_MS) })
    for (const kind of ['SIGSTOP of erl', 'SIGSTOP of member', 'link down']) assert.ok(lost[kind], JSON.stringify(lost))
  })

  test('at the end each agent has all its connections, has no suspect source and uses no more memory than before', async () => {
    const observer = mesh.network.hosts.at(-1) ?? assert.fail('expected a host')
    const urls = mesh.nodes.map(({ host }) => `http://${host.address}:${AGENT_PORT}/v1/plan`)
    let restless: string[] = []
    const isAtRest = async () => {
      const responses = await getFrom(observer, urls, AGENT_TOKEN)
      restless = Object.entries(responses).flatMap(([url, { body }]) => {
        const { connect, disconnect, hold, topologies } = JSON.parse(body) as Plan
        const sources = Object.values(topologies).flatMap((topology) => Object.values(topology.sources))
        const isSound = sources.every(({ outcome, doubted }) => outcome !== 'failed' && doubted !== true)
        return isSound && [connect, disconnect, hold].every((nodes) => nodes.length === 0) ? [] : `${url}: ${body}`
      })
      return restless.length === 0
    }
    const timeoutMs = settlingMs({ policy: POLICY, intervalMs: INTERVAL_MS })
    await until('all to be at rest', isAtRest, { timeoutMs, hint: () => restless.join('\n') })
    assert.deepEqual(await census.died(), [])
    assert.deepEqual(await census.grown(), [])
  })
})
