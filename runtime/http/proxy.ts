// Chooses the proxy for a request from the environment, by curl's rules. Unlike curl, it never proxies local names and addresses, reads the upper-case
// HTTP_PROXY, ignores ALL_PROXY, and gives an http:// proxy the default port 80.
import { RollcallError } from '../../core/common/error.ts'
import { basicCredentials } from './credentials.ts'

/** The proxy for a request. */
export interface Proxy {
  readonly url: URL
  /** The variable that names it. */
  readonly variable: string
  /** How messages name it, without its credentials: `the proxy proxy.internal:3128 (HTTPS_PROXY)`. */
  readonly name: string
  /** The header with its credentials, if it has any. */
  readonly headers: Readonly<Record<string, string>>
  /** Its credentials, which messages must not quote from a response. */
  readonly secrets: readonly string[]
}

/** A `fetch` that may say which proxy it uses for a URL, so that errors can name it. */
export type ProxyFetch = typeof fetch & { readonly proxyFor?: (target: string) => Proxy | undefined }

/** The variables of the environment that say which proxy to use. */
export type ProxyEnvironment = Readonly<Record<string, string | undefined>>

// Loopback and link-local ranges, where metadata services listen. The last one is the IPv6 range of the EC2 and EKS metadata services.
const LOCAL_RANGES = ['127.0.0.0/8', '::1/128', '169.254.0.0/16', 'fe80::/10', 'fd00:ec2::/32']
// Single-label names, Kubernetes services and Google's metadata server. A proxy elsewhere cannot resolve them.
const LOCAL_NAME = /^[^.]+$|\.localhost$|\.svc(\.|$)|^metadata\.google\.internal$/

/**
 * Chooses the proxy for a URL, from HTTP_PROXY, HTTPS_PROXY and NO_PROXY (the lower-case names win). Returns undefined for a direct connection.
 * Loopback, link-local addresses and the pod's own API server are always direct. Throws `config` if the variable is not the URL of an HTTP proxy.
 */
export function proxyFor(target: URL, env: ProxyEnvironment): Proxy | undefined {
  const variable = proxyVariable(target.protocol === 'https:', env)
  return variable === undefined || isDirect(target, env) ? undefined : proxyIn(variable, env)
}

/** The variable that names the proxy for https:// servers, or for http:// ones. Undefined if none is set. */
export function proxyVariable(isTls: boolean, env: ProxyEnvironment): string | undefined {
  return (isTls ? ['https_proxy', 'HTTPS_PROXY'] : ['http_proxy', 'HTTP_PROXY']).find((name) => env[name])
}

/** Reads the proxy in a variable. Throws `config` if it is not an HTTP proxy. */
export function proxyIn(variable: string, env: ProxyEnvironment): Proxy {
  const raw = env[variable] ?? ''
  const address = /^\w+:\/\//.test(raw) ? raw : `http://${raw}`
  const url = URL.canParse(address) && /^https?:/i.test(address) ? new URL(address) : undefined
  if (url === undefined) {
    const message = `${variable} is not the URL of an HTTP proxy. Use the form http://proxy:3128.`
    throw new RollcallError('config', message)
  }
  // The parser has then taken the beginning of the credentials for the host, and messages would show it.
  if (`${url.pathname}${url.search}${url.hash}`.includes('@')) {
    const message = `The credentials in ${variable} contain /, ? or #. Write these as %2F, %3F and %23.`
    throw new RollcallError('config', message)
  }
  return { url, variable, name: `the proxy ${url.host} (${variable})`, ...credentialsOf(url) }
}

function credentialsOf(url: URL): Pick<Proxy, 'headers' | 'secrets'> {
  const encoded = basicCredentials(url)
  if (encoded === undefined) return { headers: {}, secrets: [] }
  // A token may be given as the user, without a password.
  const [user = '', ...password] = Buffer.from(encoded, 'base64').toString().split(':')
  return { headers: { 'Proxy-Authorization': `Basic ${encoded}` }, secrets: [encoded, password.join(':') || user] }
}

function isDirect({ hostname, port, protocol }: URL, env: ProxyEnvironment): boolean {
  const host = normalizeHost(hostname)
  if (host === normalizeHost(env['KUBERNETES_SERVICE_HOST'] ?? '')) return true
  if (isIP(host) === 0 ? LOCAL_NAME.test(host) : contains(LOCAL_RANGES, host)) return true
  const ports = port || (protocol === 'https:' ? '443' : '80')
  return (env['no_proxy'] || env['NO_PROXY'] || '').split(/[\s,]+/).some((entry) => matchesNoProxy(host, ports, entry))
}

/** Whether an entry of NO_PROXY matches the host: a domain with its subdomains, an IP address, a CIDR range like 10.0.0.0/8, or `*`. */
function matchesNoProxy(host: string, port: string, entry: string): boolean {
  if (entry === '' || entry === '*') return entry === '*'
  const [, raw = entry, only = port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? []
  if (only !== port) return false
  const wanted = normalizeHost(raw)
  if (isIP(host) === 0) return `.${host}`.endsWith(`.${wanted.replace(/^\*?\./, '')}`)
  return isIP(wanted.replace(/\/\d+$/, '')) !== 0 && contains([wanted], host)
}

function contains(entries: readonly string[], host: string): boolean {
  const list = new (process.getBuiltinModule('node:net').BlockList)()
  for (const entry of entries) {
    const [address = '', length] = entry.split('/')
    const family = isIP(address) === 6 ? 'ipv6' : 'ipv4'
    const longest = family === 'ipv6' ? 128 : 32
    list.addSubnet(address, Math.min(Number(length ?? longest), longest), family)
  }
  return list.check(host, isIP(host) === 6 ? 'ipv6' : 'ipv4')
}

function isIP(text: string): number {
  // An import would stop a bundle of `rollcall/functions` for a browser.
  return process.getBuiltinModule('node:net').isIP(text)
}

/** Prepares a host for comparison: lower case, without brackets or a trailing dot. */
function normalizeHost(host: string): string {
  return withoutBrackets(host).toLowerCase().replace(/\.$/, '')
}

/** Removes the brackets around an IPv6 address. */
export function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1')
}
