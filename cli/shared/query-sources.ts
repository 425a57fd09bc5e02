import type { TopologyConfig } from '../../core/config/config.ts'
import type { PlanTopology } from '../../core/plan/types.ts'
import type { Observation } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Log } from '../../runtime/log.ts'
import { openSource } from '../../agent/plugins/open.ts'

/** How long to listen to a source that sends its nodes: longer than the gossip heartbeat, so that every node is heard. */
export const LISTEN_MS = 6_000

/** How to query the sources of a topology once. */
export interface AskOptions {
  topology: string
  self?: NodeName | undefined
  log: Log
  /** How long to listen to a source that sends its nodes and cannot be queried. */
  listenMs: number
}

/** Queries all sources of a topology once, in parallel. Returns one observation for each source, in the order of the config. */
export async function ask({ sources, intervalMs }: TopologyConfig, options: AskOptions): Promise<Observation[]> {
  const opened = await Promise.all(sources.map((source) => openSource(source, { ...options, intervalMs })))
  const { signal } = new AbortController()
  return await Promise.all(opened.map((source) => source.look(signal)))
}

/** Queries all sources of these topologies once. Returns the topologies with their observations, as `plan` takes them. */
export async function askAll(
  topologies: readonly (readonly [string, TopologyConfig])[],
  options: Omit<AskOptions, 'topology'>,
): Promise<Record<string, PlanTopology>> {
  const asked = topologies.map(async ([topology, config]): Promise<[string, PlanTopology]> => {
    const observations = await ask(config, { ...options, topology })
    return [topology, { ...config, sources: config.sources.map(({ id }) => id), observations }]
  })
  return Object.fromEntries(await Promise.all(asked))
}
