import type { Clustering } from './clustering.ts'
import { type ElixirCode, openBracketAt, positionAt } from './elixir-code.ts'
import { type ElixirTerm, type KeywordList, keywordsOf, readTerm } from './elixir.ts'
import { limited } from './mentions.ts'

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
