// Queries the sources once, without an agent, for `look`, `plan` and `doctor`.
import { type Config, controllerOf, nameRuleOf, type TopologyConfig } from '../../core/config/config.ts'
import type { PlanTopology } from '../../core/plan/types.ts'
import type { Observation } from '../../core/model/member.ts'
import type { Log } from '../../runtime/log.ts'
import { findSelf, ownNode } from '../../agent/config/node-name.ts'
import { allOrNone, openSource } from '../../agent/plugins/open.ts'

// How long a plan listens to a passive source. It is longer than the gossip heartbeat, so that every node is heard.
const LISTEN_MS = 6_000

/** How to query the sources of a topology once. */
interface SourceQueryOptions {
  topology: string
  config: Config
  /** Whether the config has the real cookie. Without it, a controller's sources also list nodes that have another one. */
  hasCookie: boolean
  log: Log
  /** How long to listen to a passive source, which cannot be queried. */
  listenMs: number
}

/** Queries all sources of a topology once, in parallel. Returns one observation for each source, in the order of the config. */
export async function querySources(
  { sources, intervalMs }: TopologyConfig,
  options: SourceQueryOptions,
): Promise<Observation[]> {
  const { config, topology, log, listenMs } = options
  const open = await openerOf(options)
  const self = ownNode(config, findSelf(config, process.env))
  const opened = await allOrNone(sources.map((source) => open(source, { topology, self, log, listenMs, intervalMs })))
  const { signal } = new AbortController()
  try {
    return await Promise.all(opened.map((source) => source.look(signal)))
  } finally {
    for (const source of opened) source.close()
  }
}

/** For a controller, the nodes at the listed addresses are asked for their names. */
async function openerOf({ config, hasCookie, log }: SourceQueryOptions): Promise<typeof openSource> {
  const [beam, self] = [controllerOf(config), findSelf(config, process.env)]
  if (beam === undefined || self === undefined) return openSource
  const [{ createSourceOpener }, { createCookies }] = await Promise.all([
    import('../../agent/controller/names/named-source.ts'),
    import('../../agent/controller/cookies.ts'),
  ])
  return createSourceOpener(config, {
    self,
    probePrefix: 'look',
    cookies: hasCookie ? createCookies(beam, log) : undefined,
  })
}

/** Queries all sources of these topologies once. Returns the topologies with their observations, as input for `plan()`. */
export async function queryTopologies(
  topologies: readonly (readonly [string, TopologyConfig])[],
  options: Pick<SourceQueryOptions, 'config' | 'log'>,
): Promise<Record<string, PlanTopology>> {
  const names = nameRuleOf(options.config)
  const queried = topologies.map(async ([topology, config]): Promise<[string, PlanTopology]> => {
    const observations = await querySources(config, { ...options, topology, hasCookie: true, listenMs: LISTEN_MS })
    return [topology, { ...config, names, sources: config.sources.map(({ id }) => id), observations }]
  })
  return Object.fromEntries(await Promise.all(queried))
}
