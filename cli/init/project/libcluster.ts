// Finds libcluster topologies and strategy modules in Elixir source.
import type { Clustering } from './clustering.ts'
import { type ElixirCode, openBracketAt, positionAt } from './elixir-code.ts'
import { type KeywordList, keywordsOf, readTerm } from './elixir.ts'
import { limited } from './mentions.ts'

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
