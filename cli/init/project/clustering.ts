// Finds out from Elixir source how a project forms its cluster: with the topologies and strategies of libcluster, or with dns_cluster.
import { type ElixirPosition, type ElixirCode, openBracketAt, positionAt } from './elixir-code.ts'
import { type KeywordList, keywordsOf, readTerm, type ElixirTerm } from './elixir.ts'
import { limited } from './project-files.ts'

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

const MODULE = String.raw`[A-Z]\w*(?:\.[A-Z]\w*)*`
// An atom without quotes is the strategy of a supervisor.
const STRATEGY_KEY = /(?<![\w:])strategy:\s+(?!\s|:\w)/g
const MODULE_NAME = new RegExp(String.raw`(?<![\w.])(strategy:\s+|alias\s+|defmodule\s+)?(${MODULE})`, 'g')
const TOPOLOGY_KEYS = new Set(['strategy', 'config', 'connect', 'disconnect', 'list_nodes', 'child_spec'])
const USUAL_CALLBACKS: Readonly<Record<string, RegExp>> = {
  connect: /^net_kernel,connect_node,$/,
  disconnect: /^(erlang|net_kernel),disconnect_node,$/,
  list_nodes: /^erlang,nodes,(connected)?$/,
}

/** The library that a strategy module belongs to. Undefined if the module is not known. */
export type LibraryOf = (module: string | undefined) => string | undefined

/** Finds the topologies of libcluster in a file, wherever they are, and strategies that it names or defines in other ways. */
export function libclusterIn(source: ElixirCode, libraryOf: LibraryOf): Clustering[] {
  const found = [...topologiesIn(source), ...mentionsIn(source, libraryOf), ...definitionsIn(source)]
  return found.map((each) => ({ ...each, library: libraryOf(each.strategy) ?? 'libcluster' }))
}

type StrategyUse = Omit<Clustering, 'library'>

function topologiesIn(source: ElixirCode): StrategyUse[] {
  const { code, bare } = source
  const isAboutTopologies = /libcluster|Cluster\.Supervisor|topolog/.test(bare)
  return limited(bare.matchAll(STRATEGY_KEY)).flatMap(({ 0: { length }, index }) => {
    const open = openBracketAt(source, index)
    const topology = open !== undefined && code[open] === '[' ? keywordsOf(readTerm(code, open)) : undefined
    const strategy = moduleAt(source, index + length)
    // Other libraries have a `strategy` too, such as those for authentication and retries.
    const hasItsShape = topology !== undefined && Object.keys(topology).every((key) => TOPOLOGY_KEYS.has(key))
    const isTopology = /cluster/i.test(strategy ?? '') || (isAboutTopologies && hasItsShape)
    if (!isTopology) return []
    return {
      ...positionAt(source, index),
      strategy,
      evidence: 'config',
      options: topology && ('config' in topology ? keywordsOf(topology['config']) : {}),
      callbacks: ownCallbacksOf(topology ?? {}),
    }
  })
}

/** A known strategy anywhere else, as in `adapter: Cluster.Strategy.Gossip`. */
function mentionsIn(source: ElixirCode, libraryOf: LibraryOf): StrategyUse[] {
  const mentions = [...source.bare.matchAll(MODULE_NAME)].flatMap(({ 1: before, 2: module = '', index }) => {
    const strategy = withoutPrefix(module)
    const library = libraryOf(strategy)
    return before !== undefined || library === undefined || library === 'dns_cluster' ? [] : { strategy, index }
  })
  return limited(mentions).map(({ strategy, index }) => {
    return { ...positionAt(source, index), strategy, evidence: 'module', options: undefined }
  })
}

function definitionsIn(source: ElixirCode): StrategyUse[] {
  return limited(source.bare.matchAll(/(?:\buse|@behaviour) Cluster\.Strategy(?![\w.])/g)).map(({ index }) => {
    const modules = [...source.bare.slice(0, index).matchAll(/\bdefmodule\s+([\w.]+)/g)]
    return { ...positionAt(source, index), strategy: modules.at(-1)?.[1], evidence: 'module', options: undefined }
  })
}

/** The module that is written at a position, with a plain `alias` of the file resolved. */
function moduleAt({ code, bare }: ElixirCode, index: number): string | undefined {
  const [, module] = new RegExp(String.raw`^(?::")?(${MODULE})(?![\w.(])`).exec(code.slice(index, index + 200)) ?? []
  if (module === undefined) return undefined
  const [, parent = ''] = new RegExp(String.raw`\balias ([\w.]+\.)${module.split('.')[0]} *$`, 'm').exec(bare) ?? []
  return withoutPrefix(parent + module)
}

function withoutPrefix(module: string): string {
  return module.replace(/^Elixir\./, '')
}

function ownCallbacksOf(topology: KeywordList): string[] {
  return Object.entries(USUAL_CALLBACKS)
    .filter(
      ([key, usual]) => key in topology && !usual.test((JSON.stringify(topology[key]) ?? '').replaceAll(/["[\]]/g, '')),
    )
    .map(([key]) => key)
}

const CHILD = /(?<![\w.]|alias )(?:Elixir\.)?DNSCluster(?!\w|\.[A-Z])/g
// The config that Phoenix generates, but not the default in `Application.get_env(:app, :dns_cluster_query, default)`.
const SETTING = /\bdns_cluster_query:(?=\s)|\bconfig[ (]:\w+,\s*:dns_cluster_query,/g
const READS_SETTING = /^[^{}]*\bquery:\s+Application\.\w+!?\(:\w+,\s*:dns_cluster_query\b/
const DNS_CLUSTER = { library: 'dns_cluster', strategy: 'DNSCluster', evidence: 'config' } as const

/** A mention of dns_cluster: a child of a supervisor, which may read its query from the config, or that setting. */
interface DnsClusterUse {
  readonly kind: 'child' | 'child_with_setting' | 'setting'
  readonly found: Clustering
}

/** Finds the mentions of dns_cluster in a file. */
export function dnsClusterUses(source: ElixirCode): DnsClusterUse[] {
  const at = (index: number) => ({ ...DNS_CLUSTER, ...positionAt(source, index) })
  const children = limited(source.bare.matchAll(CHILD)).map(({ index }): DnsClusterUse => {
    const kind = READS_SETTING.test(source.bare.slice(index)) ? 'child_with_setting' : 'child'
    return { kind, found: { ...at(index), options: childOptionsAt(source, index) } }
  })
  const settings = limited(source.bare.matchAll(SETTING)).map(({ 0: { length }, index }): DnsClusterUse => {
    return { kind: 'setting', found: { ...at(index), options: { query: queryAt(source, index + length) } } }
  })
  return [...children, ...settings]
}

/** Returns each query of dns_cluster: in its child of a supervisor, or in the config that the child reads, as Phoenix sets it up. */
export function dnsClusterQueries(uses: readonly DnsClusterUse[]): Clustering[] {
  const shared = uses.find(({ kind }) => kind === 'child_with_setting')?.found.options
  const settings = uses
    .filter(({ kind }) => kind === 'setting')
    .map(({ found }) => ({ ...found, options: { ...shared, ...found.options } }))
  const isSet = settings.some(({ isDevelopment }) => !isDevelopment)
  const children = uses.filter(({ kind }) => kind === 'child' || (kind === 'child_with_setting' && !isSet))
  return [...children.map(({ found }) => found), ...settings]
}

function childOptionsAt(source: ElixirCode, index: number): KeywordList | undefined {
  const open = openBracketAt(source, index)
  const child = open !== undefined && source.code[open] === '{' ? readTerm(source.code, open) : undefined
  const options = Array.isArray(child) ? keywordsOf(child[1]) : undefined
  const key = /^[^{}]*\bquery:(?=\s)/.exec(source.bare.slice(index))
  return options && key ? { ...options, query: queryAt(source, index + key[0].length) } : options
}

/** A tuple `{basename, query}` goes into a list, as dns_cluster does it. Alone it would read as a list of two queries. */
function queryAt({ code }: ElixirCode, index: number): ElixirTerm {
  const query = readTerm(code, index)
  return query !== undefined && /^\s*\{/.test(code.slice(index)) ? [query] : query
}
