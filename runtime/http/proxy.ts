import { type ClientRequest, request as httpRequest, type RequestOptions } from 'node:http'
import { Agent, type AgentOptions, request as httpsRequest } from 'node:https'
import { BlockList, isIP } from 'node:net'
import { unescape } from 'node:querystring'
import { connect, type ConnectionOptions } from 'node:tls'
import { RollcallError } from '../../core/common/error.ts'

/** The proxy for a request. */
export interface Proxy {
  readonly url: URL
  /** The variable that names it, for messages. */
  readonly variable: string
}

/** The variables of the environment that say which proxy to use. */
export type ProxyEnvironment = Readonly<Record<string, string | undefined>>

// How long a proxy may take to open a tunnel. It waits for the other server meanwhile.
const TUNNEL_MS = 10_000

// This machine and its link, where metadata services are. The last two are those of EC2 and EKS.
const OWN = blockList(['127.0.0.0/8', '::1/128', '169.254.0.0/16', 'fe80::/10', 'fd00:ec2::/32'])
// A name without a dot, and the names of services and of the metadata of Google. No proxy elsewhere can find them.
const OWN_NAME = /^[^.]+$|\.localhost$|\.svc(\.|$)|^metadata\.google\.internal$/

/**
 * Chooses the proxy for a URL, as HTTP_PROXY, HTTPS_PROXY and NO_PROXY say, in lower case first. Undefined: the server is asked directly. This
 * machine, its link and the API server of its own cluster are always asked directly. Throws `config` for an address that is no HTTP proxy.
 */
export function proxyFor(target: URL, env: ProxyEnvironment): Proxy | undefined {
  const names = target.protocol === 'https:' ? ['https_proxy', 'HTTPS_PROXY'] : ['http_proxy', 'HTTP_PROXY']
  const variable = names.find((name) => env[name])
  if (variable === undefined || isDirect(target, env)) return undefined
  const written = env[variable] ?? ''
  const address = /^\w+:\/\//.test(written) ? written : `http://${written}`
  if (URL.canParse(address) && /^https?:/.test(address)) return { url: new URL(address), variable }
  throw new RollcallError('config', `[proxy] ${variable}: expected an address like http://proxy:3128, got another text`)
}

/** The options of a request, with its headers by name. */
export type ProxyRequest = Omit<RequestOptions, 'headers'> & { readonly headers: Readonly<Record<string, string>> }

/** Sends a request to the proxy itself. Its `path` is the whole address of another server, or its host and port. */
export function requestOf({ url }: Proxy, { headers, ...options }: ProxyRequest): ClientRequest {
  const { protocol, port, username, password } = url
  const credentials = Buffer.from(`${unescape(username)}:${unescape(password)}`).toString('base64')
  const isTls = protocol === 'https:'
  return (isTls ? httpsRequest : httpRequest)({
    ...options,
    host: bare(url.hostname),
    port: port || (isTls ? 443 : 80),
    headers: { ...headers, ...(username && { 'Proxy-Authorization': `Basic ${credentials}` }) },
  })
}

/**
 * Makes an agent that reaches https:// servers through a tunnel of the proxy: RFC 9110, section 9.3.6. The agents of Node can do that since
 * versions 22.21 and 24.5.
 */
export function createTunnels(proxy: Proxy, options: AgentOptions): Agent {
  const agent = new Agent(options)
  agent.createConnection = (given: ConnectionOptions, done) => {
    const { host = '', port } = given
    const path = `${isIP(host) === 6 ? `[${host}]` : host}:${port}`
    const asked = requestOf(proxy, {
      method: 'CONNECT',
      path,
      headers: { Host: path },
      agent: false,
      timeout: TUNNEL_MS,
    })
    asked.once('connect', ({ statusCode, statusMessage = '' }, socket) => {
      if (statusCode === 200) {
        done?.(null, connect({ ...given, path: undefined, socket }))
        return
      }
      socket.destroy()
      done?.(proxyError(proxy, path, `${statusCode} ${statusMessage}`.trim()), socket)
    })
    asked.once('timeout', () => asked.destroy(proxyError(proxy, path, `no tunnel within ${TUNNEL_MS} ms`)))
    asked.once('error', (error) => done?.(error, undefined as never))
    asked.end()
    return undefined
  }
  return agent
}

/** Makes the error for a proxy that does not lead to a server. */
export function proxyError({ variable, url }: Proxy, target: string, got: string, cause?: unknown): RollcallError {
  const expected = `[proxy] expected ${url.host} to lead to ${target}, got ${got}`
  return new RollcallError('proxy_failed', `${expected}: check ${variable}, or name the host in NO_PROXY`, { cause })
}

function isDirect({ hostname, port, protocol }: URL, env: ProxyEnvironment): boolean {
  const host = bare(hostname)
  if (host === bare(env['KUBERNETES_SERVICE_HOST'] ?? '')) return true
  if (isIP(host) === 0 ? OWN_NAME.test(host) : contains(OWN, host)) return true
  const ports = port || (protocol === 'https:' ? '443' : '80')
  return (env['no_proxy'] || env['NO_PROXY'] || '').split(/[\s,]+/).some((entry) => isNamed(host, ports, entry))
}

/** Whether an entry of NO_PROXY names the host: a name with all names below it, an address, a block like 10.0.0.0/8, or `*`. */
function isNamed(host: string, port: string, entry: string): boolean {
  if (entry === '' || entry === '*') return entry === '*'
  const [, written = entry, only = port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? []
  if (only !== port) return false
  const wanted = bare(written).toLowerCase()
  if (isIP(host) === 0) return `.${host}`.endsWith(`.${wanted.replace(/^\*?\./, '')}`)
  return isIP(wanted.replace(/\/\d+$/, '')) !== 0 && contains(blockList([wanted]), host)
}

function blockList(entries: readonly string[]): BlockList {
  const list = new BlockList()
  for (const entry of entries) {
    const [address = '', length] = entry.split('/')
    const family = isIP(address) === 6 ? 'ipv6' : 'ipv4'
    const longest = family === 'ipv6' ? 128 : 32
    list.addSubnet(address, Math.min(Number(length ?? longest), longest), family)
  }
  return list
}

function contains(list: BlockList, address: string): boolean {
  return list.check(address, isIP(address) === 6 ? 'ipv6' : 'ipv4')
}

/** Removes the brackets around an IPv6 address. */
function bare(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1')
}
