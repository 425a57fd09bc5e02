// How long one more Elixir release takes to join a cluster that runs the Erlang client. The baseline is the same
// release, which resolves the name and dials all peers itself. DNS lists neither newcomer, so no member dials it first.
//
// Times count from the call of the application's `start/2`. The epmd module that notes the start of the distribution is
// not used here: the client must do all that it does on a node with OTP's own module.
import { setTimeout as delay } from 'node:timers/promises'
import type { Place } from './client-lab.ts'
import {
  buildClientRelease,
  type Cluster,
  missingForReleases,
  type Setting,
  type Variables,
  withReleases,
} from './client-releases.ts'
import { type Figure, formatMs, median, type Skipped } from './figure.ts'
import { timeOf } from './joins-app.ts'
import { startSlowProxy } from './slow-proxy.ts'

const ROUNDS = Number(process.env.ROUNDS ?? 9)
// A cluster that has just gained or lost a node is busy with that for a moment.
const REST_MS = 500
// By then the new node has made its last plan. Most members make theirs later, which client-deploys.ts counts.
const SETTLE_MS = 1_500

interface Join {
  readonly connectedMs: number
  readonly blockedMs: number
  /** The CPU time of the members and the function. */
  readonly cpuMs: number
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
  const missing = missingForReleases(place)
  if (missing !== false) return [{ name: 'a release with the Erlang client joins', skipped: missing }]
  const release = await buildClientRelease(place)
  try {
    const figures: Figure[] = []
    for (const size of [5, 20]) {
      for (const source of ['dns', 'registry'] as const) {
        process.stderr.write(`${size} nodes, ${source}\n`)
        const measured = await withReleases(release, { ...place, size, source }, runRounds)
        figures.push(...figuresOf(measured, { size, source }))
      }
    }
    return figures
  } finally {
    await release.remove()
  }
}

async function runRounds({ client, dialling, start, seenAt, used }: Cluster): Promise<Measured> {
  const proxy = await startSlowProxy(client.ROLLCALL_URL)

  async function joinOnce(address: string, variables: Variables): Promise<Join> {
    await delay(REST_MS)
    const before = await used()
    const added = start(address, variables)
    const from = await timeOf(added, 'entered')
    const startedAt = await timeOf(added, 'application')
    const times = await seenAt(added)
    await delay(SETTLE_MS)
    const after = await used()
    // A killed node would keep its lease, and the next round would dial it.
    await added.stop()
    return {
      connectedMs: Math.max(...times) - from,
      blockedMs: startedAt - from,
      cpuMs: after.members + after.serve - before.members - before.serve,
      firstSeenAt: Math.min(...times),
    }
  }

  try {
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
    { ...difference(`${prefix}: connected to all`, 'connectedMs'), aim: { atMost: size === 5 ? 20 : 25 } },
    difference(`${prefix}: start_link blocks`, 'blockedMs'),
    difference(`${prefix}: CPU time of the members and the function`, 'cpuMs'),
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
