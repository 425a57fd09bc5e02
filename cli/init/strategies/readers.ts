// How the value of a strategy's option becomes the value of a source's option. Each reader returns undefined for what it does not understand, which
// becomes a placeholder, and null if the source needs no option for it.
import { isErlangName } from '../../../core/model/node-name.ts'
import { readName } from '../../../core/model/parse-name.ts'
import { type ElixirTerm, type KeywordList, keywordsOf } from '../project/elixir.ts'

/** Reads the value of the first option of a rule that is set. `options` has all options of the strategy. */
export type OptionReader = (value: ElixirTerm, options: KeywordList) => unknown

const CONSUL_ENDPOINT = /^(?:Elixir\.)?Cluster\.Strategy\.Consul\.(Agent|Catalog|Health|Multisite)$/

/** A string that is not empty, or an environment variable. */
export function text(value: ElixirTerm): string | undefined {
  return typeof value === 'string' && value !== '' ? value : undefined
}

/** A string without variables. */
function literalText(value: ElixirTerm): string | undefined {
  return text(value)?.includes('${') ? undefined : text(value)
}

/** A basename. A `*` would turn it into a pattern. */
export function basename(value: ElixirTerm): string | undefined {
  return typeof value === 'string' && /^[\w-]+$/.test(value) ? value : undefined
}

/** An integer. */
export function integer(value: ElixirTerm): number | undefined {
  return typeof value === 'number' ? value : undefined
}

/** A boolean whose default is false. */
export function flag(value: ElixirTerm): true | null | undefined {
  return typeof value === 'boolean' ? value || null : undefined
}

/** An IPv4 address, as a string or a tuple. */
export function address(value: ElixirTerm): string | undefined {
  const isTuple = Array.isArray(value) && value.length === 4 && value.every((part) => typeof part === 'number')
  return isTuple ? value.join('.') : text(value)
}

/** A list of node names. */
export function nodeNames(value: ElixirTerm): string[] | undefined {
  return listOf(value, (entry) => [readName(literalText(entry))].find(isErlangName))
}

/** A reader for an option with a fixed set of atoms. */
export function oneOf(values: Readonly<Record<string, string | null>>): OptionReader {
  return (value) => (typeof value === 'string' && Object.hasOwn(values, value) ? values[value] : undefined)
}

/** For a function, which only the user can translate. */
export function unreadable(): undefined {
  return undefined
}

/** The query of dns_cluster: a name, a list of names, or a list of tuples `{basename, name}`. A source has one basename, so they must agree in it. */
export function queries(value: ElixirTerm): string | string[] | undefined {
  if (queryBasename(value) === null) return text(value) ?? listOf(value, text)
  return listOf(value, (tuple) => (Array.isArray(tuple) ? text(tuple[1]) : undefined))
}

/** The basename that all tuples in the query of dns_cluster have. */
export function queryBasename(value: ElixirTerm): string | null {
  const names = listOf(value, (tuple) => (Array.isArray(tuple) && tuple.length === 2 ? basename(tuple[0]) : undefined))
  const [only = null, ...others] = new Set(names)
  return others.length === 0 ? only : null
}

/** The record types of dns_cluster. */
export function recordTypes(value: ElixirTerm): string[] | undefined {
  return listOf(value, (type) => /^(a|aaaa|srv)$/.exec(text(type) ?? '')?.[0].toUpperCase())
}

/** dns_cluster resolves the target of an SRV record to its address. */
export function srvHost(value: ElixirTerm): 'ip' | null {
  return recordTypes(value)?.includes('SRV') ? 'ip' : null
}

/** The name that Kubernetes.DNSSRV looks up. */
export function srvQuery(_value: ElixirTerm, { service, namespace }: KeywordList): string | undefined {
  return text(service) && text(namespace) && `${text(service)}.${text(namespace)}.svc.cluster.local`
}

/** The domain of a Kubernetes cluster with this name. */
export function clusterDomain(value: ElixirTerm): string | undefined {
  return literalText(value) && `${literalText(value)}.local`
}

/** The API server. libcluster completes the name by rules of its own, so only the usual one is understood. */
export function apiServer(value: ElixirTerm): null | undefined {
  return /^kubernetes\.default\.svc\b/.test(text(value) ?? '') ? null : undefined
}

/** The service in the host names of a StatefulSet. In the other modes libcluster ignores it. */
export function hostService(value: ElixirTerm, { mode }: KeywordList): string | null | undefined {
  return mode === 'hostname' ? literalText(value) : null
}

/** The tag of libcluster_ec2. Without a value it is that of this instance. */
export function ec2Tags(_value: ElixirTerm, options: KeywordList): Record<string, string | null> | undefined {
  const name = literalText(options['ec2_tagname'])
  const value = 'ec2_tagvalue' in options ? text(options['ec2_tagvalue']) : null
  return name === undefined || value === undefined ? undefined : { [name]: value }
}

/** A reader for a basename that says nothing about the names if the option `custom` makes them in another way. */
export function basenameUnless(custom: string): OptionReader {
  return (value, options) => (custom in options ? undefined : basename(value))
}

/** The URL of the database. Its parts are not copied, because they include a password. */
export function databaseUrl(_value: ElixirTerm, options: KeywordList): string | undefined {
  const variable = /^\$\{(\w+)/.exec(text(options['url']) ?? '')?.[1]
  if (variable !== undefined) return `\${${variable}}`
  const isComputed = ['url', 'hostname', 'port', 'database'].some((key) => key in options && options[key] === undefined)
  return isComputed ? undefined : '${DATABASE_URL}'
}

/** The service of libcluster_consul: `"web"` or `[name: "web"]`. */
export function consulService(value: ElixirTerm): string | undefined {
  return text(value) ?? text(keywordsOf(value)?.['name'])
}

/** Whether libcluster_consul lists only passing instances. */
export function consulHealth(_value: ElixirTerm, options: KeywordList): 'passing' | null | undefined {
  const passing = consulEndpoints(options)?.map((each) => ('passing' in each ? each['passing'] : false))
  if (passing === undefined || passing.includes(undefined)) return undefined
  return passing.every((each) => each === true) ? 'passing' : null
}

/** The datacenters of all endpoints of libcluster_consul. */
export function consulDatacenters(_value: ElixirTerm, options: KeywordList): string[] | null | undefined {
  const endpoints = consulEndpoints(options)
  if (endpoints?.every((each) => !('dc' in each))) return null
  const names = endpoints?.flatMap(({ dc }) => dc)
  return listOf(names && [...new Set(names)], text)
}

/** The options that hold for each endpoint in `list_using`. Undefined if one is the project's own, or has options that select other instances. */
function consulEndpoints({ list_using: endpoints, ...shared }: KeywordList): KeywordList[] | undefined {
  return listOf(endpoints, (entry) => {
    const [module, ...rest] = Array.isArray(entry) ? entry : [entry]
    const own = rest.length === 0 ? {} : keywordsOf(rest[0])
    const kind = CONSUL_ENDPOINT.exec(text(module) ?? '')?.[1]
    if (kind === undefined || own === undefined) return undefined
    if (kind === 'Multisite') {
      const dc = Array.isArray(own['datacenters']) ? own['datacenters'] : undefined
      return consulEndpoints({ ...shared, dc, list_using: own['endpoints'] })
    }
    if (Object.keys(own).some((key) => key !== 'passing' && key !== 'dc')) return undefined
    // The catalog knows no health.
    return [{ ...shared, ...own, ...(kind === 'Catalog' && { passing: false }) }]
  })?.flat()
}

function listOf<Entry>(value: ElixirTerm, read: (entry: ElixirTerm) => Entry | undefined): Entry[] | undefined {
  const entries = Array.isArray(value) ? value.map(read) : []
  return entries.length > 0 && entries.every((entry) => entry !== undefined) ? entries : undefined
}
