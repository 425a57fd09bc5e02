import { createServer, type IncomingMessage, type Server } from 'node:http'
import type { HostPort } from '../../core/common/host-port.ts'
import { type ErrorCode, RollcallError } from '../../core/common/error.ts'
import { isLoopback, isNodeName } from '../../core/model/node-name.ts'
import { closeWith, createAnswering, type AgentAnswer, json, problem } from './respond.ts'
import { METRICS_TYPE } from '../../runtime/exposition.ts'
import { describeMetrics, type HealthView } from '../status/metrics.ts'
import { whyOutside } from '../status/node-readiness.ts'
import { reportsOf } from './reports.ts'

/** What {@link serveHealth} shows, and to whom. */
export interface HealthOptions {
  view: HealthView
  signal: AbortSignal
  /** Whoever sends it as a bearer token may read everything, from any address. */
  token?: string | undefined
}

// The status page, and the files that it loads.
const PAGE = /^\/(status\.\w+)?$/
const ONE_NODE = '/readyz/'

/**
 * Serves the status page, /healthz, /readyz, /readyz/sources, /readyz/NODE, /metrics and the reports of {@link reportsOf} on `host:port` until `signal` aborts. `closed` resolves when the server has stopped. Throws `port_in_use` or `listen`.
 *
 * The server is read-only. The page and the paths below /v1 are for programs on this machine and for the token. Only 127.0.0.1 and ::1 count as this machine: a
 * service mesh forwards the requests of others from 127.0.0.6. A web page could send requests through a name that resolves to 127.0.0.1
 * (DNS rebinding), so the Host must be loopback too. A server that is bound to loopback checks the Host of every request.
 */
export async function serveHealth(
  listen: string,
  { view, signal, token }: HealthOptions,
): Promise<{ url: string; closed: Promise<void> }> {
  const { host, port } = addressIn(listen)
  const open: Record<string, () => AgentAnswer> = {
    '/healthz': () => json(200, { status: 'ok' }),
    '/readyz': () => readiness(view),
    '/readyz/sources': () => sourceReadiness(view),
    '/metrics': () => ({ status: 200, type: METRICS_TYPE, body: describeMetrics(view) }),
  }
  const guarded = reportsOf(view)

  async function answer(request: IncomingMessage): Promise<AgentAnswer> {
    const isKnown = token !== undefined && (await hasToken(request, token))
    if (!isKnown && isLoopback(host) && !hasOwnHost(request)) {
      const expected = 'expected a Host of this machine (localhost, 127.0.0.1, [::1]), got another'
      return problem(403, 'host_forbidden', expected)
    }
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      const advice =
        'this port is read-only. leave, discover, pause and resume use the socket agent.control: run the command rollcall of this version'
      return { ...problem(405, 'method_not_allowed', `expected GET: ${advice}`), headers: { Allow: 'GET, HEAD' } }
    }
    const [path = '', query] = request.url?.split('?', 2) ?? []
    if (Object.hasOwn(open, path)) return open[path]?.() ?? notFound()
    const mayRead = isKnown || isFromHere(request)
    if (path.startsWith(ONE_NODE))
      return (await readinessOf(path.slice(ONE_NODE.length), { view, mayRead })) ?? notFound()
    if (PAGE.test(path)) {
      const refused =
        token === undefined ? 'elsewhere' : request.headers.authorization ? 'wrong-token' : 'without-token'
      // Most agents never show their page, so they do not load it.
      const { answerPage } = await import('./page/route.ts')
      return (await answerPage(path, view, mayRead ? 'admitted' : refused, new URLSearchParams(query))) ?? notFound()
    }
    if (!Object.hasOwn(guarded, path)) return notFound()
    if (mayRead) return (await guarded[path]?.(new URLSearchParams(query))) ?? notFound()
    const expected = 'expected a request from 127.0.0.1 or ::1 with a Host of this machine, or the token agent.token'
    return problem(403, 'caller_forbidden', `${expected}, got neither`)
  }

  function notFound(): AgentAnswer {
    const paths = ['/', ...Object.keys(open), `${ONE_NODE}<node>`, ...Object.keys(guarded)].join(', ')
    return problem(404, 'not_found', `expected ${paths}, got another path`)
  }

  const server = createAnswering(answer)
  await bind(server, listen)
  const address = server.address()
  const bound = typeof address === 'object' ? address?.port : port
  return {
    url: `http://${host.includes(':') ? `[${host}]` : host}:${bound}`,
    closed: closeWith(server, signal),
  }
}

async function hasToken({ headers: { authorization = '' } }: IncomingMessage, token: string): Promise<boolean> {
  const given = /^Bearer (.+)$/i.exec(authorization)?.[1]
  if (given === undefined) return false
  // Import it only for a request with a token: node:crypto costs each agent 1.5 MB of memory.
  const { createHash, timingSafeEqual } = await import('node:crypto')
  const hash = (text: string) => createHash('sha256').update(text).digest()
  return timingSafeEqual(hash(given), hash(token))
}

function hasOwnHost({ headers: { host = '' } }: IncomingMessage): boolean {
  return isLoopback(host.replace(/:\d+$/, ''))
}

function isFromHere(request: IncomingMessage): boolean {
  const { host, origin = `http://${host}` } = request.headers
  const from = (request.socket.remoteAddress ?? '').replace(/^::ffff:/, '')
  return (from === '127.0.0.1' || from === '::1') && hasOwnHost(request) && origin === `http://${host}`
}

/** Throws `port_in_use` or `listen` if no server could listen on `host:port` now. */
export async function requireFree(listen: string): Promise<void> {
  const server = createServer()
  await bind(server, listen)
  server.close()
}

function addressIn(listen: string): HostPort {
  const [, bracketed, plain = '', port] = /^(?:\[(.+)\]|([^:]+)):(\d+)$/.exec(listen) ?? []
  return { host: bracketed ?? plain, port: Number(port) }
}

function bind(server: Server, listen: string): Promise<void> {
  const { host, port } = addressIn(listen)
  return new Promise((resolve, reject) => {
    server.once('error', (cause: NodeJS.ErrnoException) => {
      const [code, advice]: [ErrorCode, string] =
        cause.code === 'EADDRINUSE'
          ? ['port_in_use', 'stop the other program, or set another port in agent.listen']
          : ['listen', 'agent.listen must be an address of this machine']
      reject(
        new RollcallError(code, `[agent] expected to listen on ${listen}, got ${cause.code}: ${advice}`, { cause }),
      )
    })
    server.listen(port, host, resolve)
  })
}

function readiness(view: HealthView): AgentAnswer {
  const missing = view.missing()
  if (missing.length === 0) return json(200, { status: 'ready' })
  const expected = view.isController
    ? 'expected the nodes to be connected to each other'
    : 'expected this node to be in its mesh'
  return problem(503, 'not_ready', `${expected}, got ${missing.join('; ')}`, { missing })
}

function sourceReadiness(view: HealthView): AgentAnswer {
  if (view.hasListed?.()) return json(200, { status: 'ready' })
  return problem(503, 'not_ready', 'No source has listed a node since the agent started. rollcall status says why.')
}

/** Answers for one node, whose name may be URL-encoded. The message of an error can name other nodes, so only some callers get it. */
async function readinessOf(
  path: string,
  { view, mayRead }: { view: HealthView; mayRead: boolean },
): Promise<AgentAnswer | undefined> {
  const node = decoded(path)
  if (node === undefined || !isNodeName(node)) return undefined
  const cause = await whyOutside(node, view)
  if (cause === undefined) return json(200, { status: 'ready', node })
  const got = mayRead ? cause.message : `${cause.code}: rollcall status says more`
  return problem(503, cause.code, `expected ${node} to be in the mesh, got ${got}`, { node })
}

function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text)
  } catch {
    return undefined // it has a % that encodes nothing
  }
}
