// A project can have several clustering setups, such as one for development and one for production. This ranks them to pick the one to translate.
import { hostOf, isLoopback } from '../../../core/model/node-name.ts'
import type { Clustering } from '../project/clustering.ts'
import { nodeNames } from './readers.ts'
import { strategyNamed } from './table.ts'

/** How useful a setup is for generating a config, best first. */
const RANKS = ['translatable', 'unknown', 'unconfigured', 'local', 'development', 'off'] as const

/** One of {@link RANKS}. */
export type ClusteringRank = (typeof RANKS)[number]

/** Ranks a clustering setup. */
export function rankOf({ strategy, options, evidence, isDevelopment }: Clustering): ClusteringRank {
  const isEpmd = strategy === 'Cluster.Strategy.Epmd' && options !== undefined
  const hosts = options?.['hosts']
  if (isEpmd && (!('hosts' in options) || (Array.isArray(hosts) && hosts.length === 0))) return 'off'
  if (strategy === 'DNSCluster' && (options?.['query'] === 'ignore' || options?.['query'] === null)) return 'off'
  if (isDevelopment) return 'development'
  if (evidence !== 'config') return 'unconfigured'
  if (strategy === 'Cluster.Strategy.LocalEpmd') return 'local'
  if (isEpmd && nodeNames(hosts)?.every((node) => isLoopback(hostOf(node)))) return 'local'
  return strategyNamed(strategy) === undefined ? 'unknown' : 'translatable'
}

/** Whether production may find its nodes this way. */
export function isForProduction(clustering: Clustering): boolean {
  return RANKS.indexOf(rankOf(clustering)) <= RANKS.indexOf('unconfigured')
}

/** The best one. Anything for production comes before development, even if it cannot be read. A tie goes to the first. */
export function choose(clusterings: readonly Clustering[]): Clustering | undefined {
  const order = (each: Clustering): number => RANKS.indexOf(rankOf(each))
  return clusterings.filter((each) => rankOf(each) !== 'off').toSorted((one, other) => order(one) - order(other))[0]
}
