import { isDnsName } from '../../core/sources/dns.ts'

/** The settings in resolv.conf(5) that rollcall uses. */
export interface ResolvConf {
  readonly nameservers: readonly string[]
  readonly search: readonly string[]
  /** A name with at least this many dots is first tried as it is. */
  readonly ndots: number
  /** How long to wait for one nameserver, in ms. */
  readonly timeoutMs: number
  /** How many times each nameserver is tried. */
  readonly attempts: number
  /** The option `use-vc`: query the nameservers over TCP. */
  readonly overTcp: boolean
}

/** The nameservers of this machine, and the names to try. */
export interface SystemResolver {
  /** In the order in which they are queried: `udp://`, `tcp://` or `https://…/dns-query`. */
  readonly servers: readonly string[]
  /** How many times each server is tried. */
  readonly attempts: number
  /** How long to wait for one server, in ms. */
  readonly timeoutMs: number
  /** The full names to try for a query, in order. */
  readonly namesFor: (query: string) => readonly string[]
}

// The limits and defaults of the manual page and of glibc.
const MAX_NAMESERVERS = 3
const OPTIONS: Readonly<Record<string, { initial: number; max: number }>> = {
  ndots: { initial: 1, max: 15 },
  timeout: { initial: 5, max: 30 },
  attempts: { initial: 2, max: 5 },
}

/**
 * Parses the text of resolv.conf(5): `nameserver`, `search`, `domain`, and `ndots`, `timeout`, `attempts` and `use-vc` in `options`. It
 * ignores all other settings. Of `search` and `domain`, the last one counts. Without a nameserver, the local machine is queried. The search list never
 * comes from the host's own name.
 */
export function parseResolvConf(text: string): ResolvConf {
  const nameservers: string[] = []
  let search: readonly string[] = []
  let overTcp = false
  const options = new Map<string, number>()
  for (const line of text.split('\n')) {
    const [keyword = '', ...values] = line.trimEnd().split(/\s+/)
    const [value] = values
    if (keyword === 'nameserver' && value !== undefined && process.getBuiltinModule('node:net').isIP(value) !== 0)
      nameservers.push(value)
    if (keyword === 'search') search = values
    if (keyword === 'domain' && value !== undefined) search = [value]
    if (keyword !== 'options') continue
    if (values.includes('use-vc')) overTcp = true
    for (const option of values) {
      const [, name = '', digits = ''] = /^([a-z]+):(\d+)$/.exec(option) ?? []
      const known = OPTIONS[name]
      if (known !== undefined) options.set(name, Math.min(Number(digits), known.max))
    }
  }
  const option = (name: string) => options.get(name) ?? OPTIONS[name]?.initial ?? 0
  return {
    nameservers: nameservers.length === 0 ? ['127.0.0.1'] : nameservers.slice(0, MAX_NAMESERVERS),
    search,
    ndots: option('ndots'),
    timeoutMs: Math.max(1, option('timeout')) * 1_000,
    attempts: Math.max(1, option('attempts')),
    overTcp,
  }
}

/** Creates the resolver that the settings describe. */
export function systemResolver(conf: ResolvConf): SystemResolver {
  const protocol = conf.overTcp ? 'tcp' : 'udp'
  return {
    servers: conf.nameservers.map((address) => `${protocol}://${address.includes(':') ? `[${address}]` : address}:53`),
    // At least two, because the second attempt is the fallback without EDNS.
    attempts: Math.max(2, conf.attempts),
    timeoutMs: conf.timeoutMs,
    namesFor: (query) => searchNames(query, conf),
  }
}

/**
 * Returns the full names to try for `query`, in the order of resolv.conf(5). A query that ends in a search domain is tried only as it is,
 * whatever `ndots` is: it is already fully qualified, like `app.default.svc.cluster.local` in a pod. So is one with a trailing dot.
 */
export function searchNames(query: string, { search, ndots }: Pick<ResolvConf, 'search' | 'ndots'>): string[] {
  const domains = search.map((domain) => domain.replace(/^\.|\.$/g, ''))
  const isFull = domains.some((domain) => domain !== '' && query.toLowerCase().endsWith(`.${domain.toLowerCase()}`))
  if (isFull) return [query]
  const dots = query.split('.').length - 1
  // Some names would be too long, or have two dots in a row.
  const searched = domains.map((domain) => (domain === '' ? query : `${query}.${domain}`)).filter(isDnsName)
  return [...new Set(dots >= ndots ? [query, ...searched] : [...searched, query])]
}
