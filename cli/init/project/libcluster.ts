import { strategyNamed } from '../strategies/table.ts'
import type { Clustering } from './clustering.ts'
import { type ElixirCode, openBracketAt, placeAt } from './elixir-code.ts'
import { type KeywordList, keywordsOf, readTerm } from './elixir.ts'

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

/** Finds the topologies of libcluster in a file, wherever they stand, and strategies that it names or defines in other ways. */
export function libclusterIn(source: ElixirCode): Clustering[] {
  return [...topologiesIn(source), ...mentionsIn(source), ...definitionsIn(source)]
}

function topologiesIn(source: ElixirCode): Clustering[] {
  const { code, bare } = source
  const isAboutTopologies = /libcluster|Cluster\.Supervisor|topolog/.test(bare)
  return [...bare.matchAll(STRATEGY_KEY)].flatMap(({ 0: { length }, index }) => {
    const open = openBracketAt(source, index)
    const topology = open !== undefined && code[open] === '[' ? keywordsOf(readTerm(code, open)) : undefined
    const strategy = moduleAt(source, index + length)
    // Other libraries have a `strategy` too, such as those for authentication and retries.
    const hasItsShape = topology !== undefined && Object.keys(topology).every((key) => TOPOLOGY_KEYS.has(key))
    const isTopology = /cluster/i.test(strategy ?? '') || (isAboutTopologies && hasItsShape)
    if (!isTopology) return []
    return {
      ...placeAt(source, index),
      ...named(strategy),
      evidence: 'config',
      options: topology && ('config' in topology ? keywordsOf(topology['config']) : {}),
      callbacks: ownCallbacksOf(topology ?? {}),
    }
  })
}

/** A known strategy anywhere else, as in `adapter: Cluster.Strategy.Gossip`. */
function mentionsIn(source: ElixirCode): Clustering[] {
  return [...source.bare.matchAll(MODULE_NAME)].flatMap(({ 1: before, 2: module = '', index }) => {
    const strategy = withoutPrefix(module)
    const rule = strategyNamed(strategy)
    if (before !== undefined || rule === undefined || rule.library === 'dns_cluster') return []
    return { ...placeAt(source, index), ...named(strategy), evidence: 'module', options: undefined }
  })
}

function definitionsIn(source: ElixirCode): Clustering[] {
  return [...source.bare.matchAll(/(?:\buse|@behaviour) Cluster\.Strategy(?![\w.])/g)].map(({ index }) => {
    const modules = [...source.bare.slice(0, index).matchAll(/\bdefmodule\s+([\w.]+)/g)]
    return { ...placeAt(source, index), ...named(modules.at(-1)?.[1]), evidence: 'module', options: undefined }
  })
}

function named(strategy: string | undefined): Pick<Clustering, 'library' | 'strategy'> {
  return { strategy, library: strategyNamed(strategy)?.library ?? 'libcluster' }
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
