// How long one more Elixir release takes to join a cluster that runs the Erlang client. The baseline is the same
// release, which resolves the name and dials all peers itself. DNS lists neither newcomer, so no member dials it first.
//
// Times count from the call of the application's `start/2`. The epmd module that notes the start of the distribution is
// not used here: the client must do all that it does on a node with OTP's own module.
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { startNamed } from '../../peers/dns/named.ts'
import { type BuiltRelease, buildRelease, ELIXIR_OTP, type RunningRelease } from '../../peers/elixir/releases.ts'
import { freePorts } from '../../support/free-ports.ts'
import { missingReleases } from '../../support/otp.ts'
import { missingBuild, type Place, REGISTRY, withServe } from './client-lab.ts'
import { type Figure, formatMs, median, type Skipped } from './figure.ts'
import { TIMED_APP, timeOf } from './joins-app.ts'
import { QUERY } from './release-cluster.ts'
import { startSlowProxy } from './slow-proxy.ts'

const ROUNDS = Number(process.env.ROUNDS ?? 9)
// A cluster that has just gained or lost a node is busy with that for a moment.
const REST_MS = 500

type Variables = Readonly<Record<string, string>>

interface Setting {
  readonly size: number
  readonly source: 'dns' | 'registry'
}

interface Cluster {
  readonly addresses: readonly string[]
  /** The variables of a node that runs the client, and of one that dials by itself. */
  readonly client: Variables
  readonly dialling: Variables
}

interface Join {
  readonly connectedMs: number
  readonly blockedMs: number
  /** When the first member saw the node, in ms of the system's clock. */
  readonly firstSeenAt: number
}

interface Measured {
  readonly baselines: readonly Join[]
  readonly clients: readonly Join[]
  readonly requests: number
}

/** Measures joins into clusters of 5 and of 20 nodes, with the `dns` source and with a registry. */
export async function clientJoinFigures(place: Place): Promise<(Figure | Skipped)[]> {
  const missing = missingReleases([ELIXIR_OTP], 'elixir', 'named') || missingBuild(place)
  if (missing !== false) return [{ name: 'a release with the Erlang client joins', skipped: missing }]
  const release = await buildRelease(TIMED_APP, [], { client: join(place.root, 'clients/erlang/rollcall') })
  try {
    const figures: Figure[] = []
    for (const size of [5, 20]) {
      for (const source of ['dns', 'registry'] as const) {
        process.stderr.write(`${size} nodes, ${source}\n`)
        const measured = await measure(release, place, { size, source })
        figures.push(...figuresOf(measured, { size, source }))
      }
    }
    return figures
  } finally {
    await release.remove()
  }
}

async function measure(release: BuiltRelease, place: Place, { size, source }: Setting): Promise<Measured> {
  const addresses = Array.from({ length: size }, (_, index) => `127.0.1.${index + 1}`)
  const named = await startNamed({ zones: { 'bench.test': addresses.map((address) => `app 5 A ${address}`) } })
  const dns = { query: `${QUERY}.`, basename: 'app', server: named.server }
  const web = source === 'dns' ? { sources: [{ dns }] } : REGISTRY
  try {
    return await withServe(place, { web }, (url) =>
      runRounds(release, {
        addresses,
        client: { ROLLCALL_URL: url, REGISTER: String(source === 'registry') },
        dialling: { DIAL: QUERY, DNS_PORT: String(named.port) },
      }),
    )
  } finally {
    await named.stop()
  }
}

async function runRounds(release: BuiltRelease, { addresses, client, dialling }: Cluster): Promise<Measured> {
  // All nodes are named app, so they cannot share an epmd. Nothing listens at its port.
  const [port, epmdPort] = await freePorts(2)
  const proxy = await startSlowProxy(client.ROLLCALL_URL)
  const members = addresses.map((address) => start(address, client))

  function start(address: string, variables: Variables): RunningRelease {
    const ERL_FLAGS = `-erl_epmd_port ${port} -kernel inet_dist_use_interface {${address.replaceAll('.', ',')}}`
    const env = { ERL_FLAGS, ERL_EPMD_PORT: String(epmdPort), ...variables }
    return release.run({ node: `app@${address}`, cookie: 'bench', env })
  }

  function seenAt({ node }: RunningRelease): Promise<number[]> {
    const others = members.filter((member) => member.node !== node)
    return Promise.all(others.map((member) => timeOf(member, `nodeup ${node}`)))
  }

  async function joinOnce(address: string, variables: Variables): Promise<Join> {
    await delay(REST_MS)
    const added = start(address, variables)
    const from = await timeOf(added, 'entered')
    const startedAt = await timeOf(added, 'application')
    const times = await seenAt(added)
    // A killed node would keep its lease, and the next round would dial it.
    await added.stop()
    return { connectedMs: Math.max(...times) - from, blockedMs: startedAt - from, firstSeenAt: Math.min(...times) }
  }

  try {
    await Promise.all(members.map(seenAt))
    // This join is also the warm-up.
    const { firstSeenAt } = await joinOnce('127.0.4.1', { ...client, ROLLCALL_URL: proxy.url })
    const baselines: Join[] = []
    const clients: Join[] = []
    for (let round = 1; round <= ROUNDS; round++) {
      baselines.push(await joinOnce(`127.0.2.${round}`, dialling))
      clients.push(await joinOnce(`127.0.3.${round}`, client))
    }
    return { baselines, clients, requests: proxy.depthAt(firstSeenAt) }
  } finally {
    proxy.close()
    await Promise.all(members.map((member) => member.kill()))
  }
}

function figuresOf({ baselines, clients, requests }: Measured, { size, source }: Setting): Figure[] {
  const prefix = `Erlang client, ${size} nodes, ${source}`
  function difference(name: string, key: keyof Join): Figure {
    const subjectMs = median(clients.map((each) => each[key]))
    const floorMs = median(baselines.map((each) => each[key]))
    return { name, subject: formatMs(subjectMs), floor: formatMs(floorMs), value: subjectMs - floorMs, unit: 'ms' }
  }
  return [
    { ...difference(`${prefix}: connected to all`, 'connectedMs'), aim: { atMost: size === 5 ? 20 : 40 } },
    difference(`${prefix}: start_link blocks`, 'blockedMs'),
    {
      name: `${prefix}: requests in sequence before the first dial`,
      subject: String(requests),
      floor: '',
      value: requests,
      unit: 'count',
      aim: { atMost: 2 },
    },
  ]
}
