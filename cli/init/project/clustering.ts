import type { ElixirPosition } from './elixir-code.ts'
import type { KeywordList } from './elixir.ts'

/** Evidence of how the project forms a cluster: a topology of libcluster, a query of dns_cluster, a strategy module or only a dependency. */
export interface Clustering extends ElixirPosition {
  readonly library: string
  /** The module, without `Elixir.`. Undefined if it is computed, or if only the dependency was found. */
  readonly strategy: string | undefined
  /** The options of the strategy. Undefined if the whole list is computed. */
  readonly options: KeywordList | undefined
  /** `dependency` and `module` say that the project has the code, but not that it uses it. */
  readonly evidence: 'config' | 'module' | 'dependency'
  /** Which of `connect`, `disconnect` and `list_nodes` the topology replaces with its own functions. */
  readonly callbacks?: readonly string[]
}

/** Names it for the user: `Cluster.Strategy.Gossip (libcluster) in config/runtime.exs:12`. */
export function describeClustering({ library, strategy, evidence, file, line }: Clustering): string {
  const unnamed = evidence === 'dependency' ? `the dependency ${library}` : `a computed strategy (${library})`
  return `${strategy === undefined ? unnamed : `${strategy} (${library})`} in ${file}:${line}`
}
