// The CPU time that discovery costs a cluster in which nothing happens. The clusters run side by side, so that they share the machine's noise.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { buildRelease, ELIXIR_OTP } from '../../peers/elixir/releases.ts'
import { missingReleases } from '../../support/otp.ts'
import { cpuMs } from './child.ts'
import { type Figure, formatMs, type Skipped } from './figure.ts'
import { TIMED_APP, TIMED_FLAG } from './joins-app.ts'
import { startCluster } from './release-cluster.ts'

const SIZE = 20
const NAME = `${SIZE} nodes at rest: CPU time in a minute`
const TTLS_S = [0, 5]
// V8 compiles the controller's hot code, and returns memory, in its first minute.
const WARM_UP_MS = 60_000
const MEASURED_MS = 60_000

type Cluster = Awaited<ReturnType<typeof startCluster>>

/** Measures a controller and its nodes together, against nodes that poll DNS every 5 s. */
export async function restFigures(place: { root: string; directory: string }): Promise<(Figure | Skipped)[]> {
  const missing = missingReleases([ELIXIR_OTP], 'elixir', 'named', 'dnsdist')
  if (missing !== false) return [{ name: NAME, skipped: missing }]
  if (!existsSync(join(place.root, 'dist/agent/cli.js'))) return [{ name: NAME, skipped: 'needs npm run build' }]
  const release = await buildRelease(TIMED_APP, [TIMED_FLAG])
  const clusters: Cluster[] = []
  try {
    for (const setting of [{ ttlS: 5, polls: true }, ...TTLS_S.map((ttlS) => ({ ttlS }))])
      clusters.push(await startCluster(release, { ...place, size: SIZE, ...setting }))
    await delay(WARM_UP_MS)
    const before = await Promise.all(clusters.map(usedBy))
    await delay(MEASURED_MS)
    const [polling, ...controlled] = (await Promise.all(clusters.map(usedBy))).map((after, index) => ({
      nodes: after.nodes - before[index].nodes,
      controller: after.controller - before[index].controller,
    }))
    return controlled.map(({ nodes, controller }, index) => ({
      name: `${NAME}, TTL ${TTLS_S[index]}`,
      subject: `${formatMs(nodes + controller)} (controller ${formatMs(controller)})`,
      floor: formatMs(polling.nodes),
      value: (nodes + controller) / polling.nodes,
      unit: 'x',
      aim: { atMost: 1 },
    }))
  } finally {
    await Promise.all(clusters.map((cluster) => cluster.end()))
    await release.remove()
  }
}

async function usedBy({ members, controller }: Cluster): Promise<{ nodes: number; controller: number }> {
  const nodes = await Promise.all(members.map(({ pid }) => cpuMs(pid)))
  return { nodes: nodes.reduce((sum, ms) => sum + ms), controller: controller ? await cpuMs(controller.pid) : 0 }
}
