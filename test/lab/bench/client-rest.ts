// The requests of Erlang clients in a cluster in which nothing happens, against the released client. All clusters run
// side by side. The clients add jitter to their timers, so equal clients can differ by a few requests. Their CPU time
// is compared with that of nodes that poll DNS.
import { setTimeout as delay } from 'node:timers/promises'
import { untilFullMesh } from '../../support/full-mesh.ts'
import { LAST_RELEASE } from '../../support/released-source.ts'
import { buildClients, missingBuild, missingClients, type Place, REGISTRY, withServe } from './client-lab.ts'
import { buildClientRelease, type Cluster, missingForReleases, withReleases } from './client-releases.ts'
import { clientStart, NODES, withNodes } from './erlang-nodes.ts'
import { type Figure, formatMs, type Skipped } from './figure.ts'

const NAME = `Erlang client against ${LAST_RELEASE.version}, ${NODES} nodes at rest: requests in a minute`
// A new registry is partial for its first 30 s.
const WARM_UP_MS = 37_000
const MEASURED_MS = 60_000
const CPU_NODES = 20
// V8 compiles the function's hot code, and returns memory, in its first minute.
const CPU_WARM_UP_MS = 60_000

type Source = 'static' | 'registry'

/** Counts the requests of clients that register, and of clients that a source lists. */
export async function clientRestFigures(place: Place): Promise<(Figure | Skipped)[]> {
  const missing = missingClients() || missingBuild(place)
  if (missing !== false) return [{ name: NAME, skipped: missing }]
  const { current, released } = await buildClients(place)

  async function figureOf(source: Source): Promise<Figure> {
    const [subject, floor] = await Promise.all([current, released].map((flags) => measure(place, flags, source)))
    return {
      name: `${NAME}, ${source}`,
      subject: formatMethods(subject),
      floor: formatMethods(floor),
      value: subject.length / floor.length,
      unit: 'x',
      aim: { atMost: 1 },
    }
  }
  const requests = await Promise.all([figureOf('static'), figureOf('registry')])
  return [...requests, await cpuFigure(place)]
}

async function cpuFigure(place: Place): Promise<Figure | Skipped> {
  const name = `${CPU_NODES} registered nodes and serve at rest, against polling: CPU time in a minute`
  const missing = missingForReleases(place)
  if (missing !== false) return { name, skipped: missing }
  const release = await buildClientRelease(place)
  const setting = { ...place, size: CPU_NODES }
  try {
    const [{ members, serve }, floor] = await withReleases(release, { ...setting, source: 'polling' }, (polling) =>
      withReleases(release, { ...setting, source: 'registry' }, (own) => Promise.all([own, polling].map(usedAtRest))),
    )
    return {
      name,
      subject: `${formatMs(members + serve)} (serve ${formatMs(serve)})`,
      floor: formatMs(floor.members),
      value: (members + serve) / floor.members,
      unit: 'x',
      aim: { atMost: 1 },
    }
  } finally {
    await release.remove()
  }
}

async function usedAtRest({ used }: Cluster) {
  await delay(CPU_WARM_UP_MS)
  const before = await used()
  await delay(MEASURED_MS)
  const after = await used()
  return { members: after.members - before.members, serve: after.serve - before.serve }
}

/** The method of each request at rest. */
function measure(place: Place, flags: readonly string[], source: Source): Promise<string[]> {
  return withNodes(flags, async ({ names, peers }) => {
    const nodes = await peers
    const web = source === 'registry' ? REGISTRY : { sources: [{ static: { nodes: names } }] }
    return await withServe(place, { web }, async (url, log) => {
      const start = clientStart(`url => "${url}", topology => web, register => ${source === 'registry'}`)
      await Promise.all(nodes.map(({ evaluate }) => evaluate(start)))
      await untilFullMesh(nodes)
      await delay(WARM_UP_MS)
      const before = methodsIn(log())
      await delay(MEASURED_MS)
      return methodsIn(log()).slice(before.length)
    })
  })
}

function methodsIn(log: string): string[] {
  return log.match(/(?<="method":")\w+/g) ?? []
}

function formatMethods(methods: readonly string[]): string {
  const groups = Map.groupBy(methods.toSorted(), (method) => method)
  return [...groups].map(([method, { length }]) => `${length} ${method}`).join(', ')
}
