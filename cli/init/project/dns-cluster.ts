import type { Clustering } from './clustering.ts'
import { type ElixirCode, openBracketAt, positionAt } from './elixir-code.ts'
import { type ElixirTerm, type KeywordList, keywordsOf, readTerm } from './elixir.ts'

const CHILD = /(?<![\w.]|alias )(?:Elixir\.)?DNSCluster(?!\w|\.[A-Z])/g
// The config that Phoenix generates, but not the default in `Application.get_env(:app, :dns_cluster_query, default)`.
const SETTING = /\bdns_cluster_query:(?=\s)|\bconfig[ (]:\w+,\s*:dns_cluster_query,/g
const READS_SETTING = /^[^{}]*\bquery:\s+Application\.\w+!?\(:\w+,\s*:dns_cluster_query\b/
const DNS_CLUSTER = { library: 'dns_cluster', strategy: 'DNSCluster', evidence: 'config' } as const

/** Finds each query of dns_cluster: in its child of a supervisor, or in the config that the child reads, as Phoenix sets it up. */
export function dnsClusterIn(sources: readonly ElixirCode[]): Clustering[] {
  const children = sources.flatMap((source) =>
    [...source.bare.matchAll(CHILD)].map(({ index }) => ({
      found: { ...DNS_CLUSTER, ...positionAt(source, index), options: childOptionsAt(source, index) },
      readsSetting: READS_SETTING.test(source.bare.slice(index)),
    })),
  )
  const shared = children.find(({ readsSetting }) => readsSetting)?.found.options
  const settings = sources.flatMap((source) =>
    [...source.bare.matchAll(SETTING)].map(({ 0: { length }, index }) => ({
      ...DNS_CLUSTER,
      ...positionAt(source, index),
      options: { ...shared, query: queryAt(source, index + length) },
    })),
  )
  const isSet = settings.some(({ isDevelopment }) => !isDevelopment)
  return [...children.filter(({ readsSetting }) => !(readsSetting && isSet)).map(({ found }) => found), ...settings]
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
