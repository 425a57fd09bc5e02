// How long one more Elixir release takes to join 20 others over a round trip of 10 ms, as between two nearby regions.
// On the loopback, a join costs mostly CPU time. Here it costs mostly round trips. The function and DNS are beside the
// members, and every host has its own epmd. The baselines dial as libcluster and dns_cluster do: see joins-app.ts.
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { startNamed } from '../../peers/dns/named.ts'
import type { BuiltRelease, RunningRelease } from '../../peers/elixir/releases.ts'
import { createCluster, type TestCluster } from '../../support/cluster.ts'
import { addLatency, type Lifetime } from '../../support/latency.ts'
import { missingNamespaces } from '../../support/namespaces.ts'
import { missingPrograms } from '../../support/programs.ts'
import { CLI, type Place, REGISTRY } from './client-lab.ts'
import { buildClientRelease, missingForReleases, type Variables } from './client-releases.ts'
import { type Figure, median, type Skipped, timeFigure } from './figure.ts'
import { timeOf } from './joins-app.ts'
import { QUERY } from './release-cluster.ts'

const ROUNDS = Number(process.env.ROUNDS ?? 9)
const ROUND_TRIP_MS = 10
const MEMBERS = Array.from({ length: 20 }, (_, index) => index + 1)
const SERVER = MEMBERS.length + 1
const NEWCOMER = MEMBERS.length + 2
const NAME = `Erlang client, ${MEMBERS.length} nodes, round trip of ${ROUND_TRIP_MS} ms: connected to all`
// A cluster that has just gained or lost a node is busy with that for a moment.
const REST_MS = 1_500

export async function clientLatencyFigures(place: Place): Promise<(Figure | Skipped)[]> {
  const missing = missingForReleases(place) || missingNamespaces() || missingPrograms('vde_switch', 'wirefilter')
  if (missing !== false) return [{ name: NAME, skipped: missing }]
  const cleanUps: (() => unknown)[] = []
  const lifetime: Lifetime = { after: (cleanUp) => cleanUps.push(cleanUp) }
  try {
    const cluster = await createCluster({ hosts: NEWCOMER, cli: join(place.root, CLI) })
    lifetime.after(() => cluster.close())
    const release = await buildClientRelease(place)
    lifetime.after(() => release.remove())
    await addLatency(lifetime, cluster.network, cluster.machine(NEWCOMER), ROUND_TRIP_MS / 2)
    return await measure(cluster, release, await startDiscovery(cluster, lifetime))
  } finally {
    for (const cleanUp of cleanUps.toReversed()) await cleanUp()
  }
}

/** Starts the function and DNS. Returns the variables of a node for each way to join. */
async function startDiscovery(cluster: TestCluster, lifetime: Lifetime): Promise<Record<string, Variables>> {
  const { url } = await cluster.serve(SERVER, { auth: 'none', topologies: { web: REGISTRY } })
  const records = MEMBERS.map((host) => `app 5 A ${cluster.address(host)}`)
  const named = await startNamed({ zones: { 'bench.test': records }, host: cluster.machine(SERVER) })
  lifetime.after(() => named.stop())
  const dialling = { DIAL: QUERY, DNS_ADDRESS: named.address, DNS_PORT: String(named.port) }
  return {
    rollcall: { ROLLCALL_URL: url, REGISTER: 'true' },
    libcluster: dialling,
    dns_cluster: { ...dialling, AT_ONCE: 'true' },
  }
}

async function measure(
  cluster: TestCluster,
  release: BuiltRelease,
  ways: Record<string, Variables>,
): Promise<Figure[]> {
  const members: RunningRelease[] = []

  async function start(host: number, name: string, variables: Variables): Promise<RunningRelease> {
    const { port } = await cluster.epmd(host)
    const env = { ...variables, ERL_EPMD_PORT: String(port) }
    return release.run({ node: `${name}@${cluster.address(host)}`, cookie: 'bench', env, enter: cluster.enter(host) })
  }

  function seenAt({ node }: RunningRelease): Promise<number[]> {
    const others = members.filter((member) => member.node !== node)
    return Promise.all(others.map((member) => timeOf(member, `nodeup ${node}`)))
  }

  /** Each newcomer has a name of its own, so that no member dials it as a known peer. */
  async function joinMs(name: string, variables: Variables): Promise<number> {
    await delay(REST_MS)
    const added = await start(NEWCOMER, name, variables)
    const from = await timeOf(added, 'entered')
    const times = await seenAt(added)
    await delay(REST_MS)
    await added.stop()
    return Math.max(...times) - from
  }

  for (const host of MEMBERS) members.push(await start(host, 'app', ways.rollcall))
  await Promise.all(members.map(seenAt))
  // This also fills the ARP caches.
  await joinMs('warmup', ways.rollcall)
  const times = Object.fromEntries(Object.keys(ways).map((way) => [way, [] as number[]]))
  for (let round = 1; round <= ROUNDS; round++) {
    for (const [way, variables] of Object.entries(ways)) times[way].push(await joinMs(`${way}${round}`, variables))
  }
  return ['libcluster', 'dns_cluster'].map((way) =>
    timeFigure(`${NAME}, against dials as in ${way}`, { subject: median(times.rollcall), floor: median(times[way]) }),
  )
}
