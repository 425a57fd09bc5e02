// The agent's HTTP server (`agent.listen`). It is read-only. Probes and /metrics are public. The status page and /v1
// need `agent.token`, also from a local caller, which may be a proxy. Without a token, they are for local callers.
//
// Only 127.0.0.1 and ::1 count as local, because a service mesh forwards remote requests from 127.0.0.6. A web page could send requests through a name
// that resolves to 127.0.0.1 (DNS rebinding), so the Host header must be loopback too. A server that is bound to loopback checks the Host of every
// request that has no token.
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { formatHostPort, type HostPort } from '../../core/common/host-port.ts'
import { describeError, type ErrorInfo } from '../../core/common/error.ts'
import { joinMessages } from '../../core/common/excerpt.ts'
import { isLoopback, isNodeName, type NodeName } from '../../core/model/node-name.ts'
import { ownEntry } from '../../core/plan/state.ts'
import { closeWith, createHttpServer, type AgentResponse, json, problem } from './respond.ts'
import { METRICS_TYPE } from '../../runtime/exposition.ts'
import { listenOn } from '../../runtime/listen.ts'
import { describeMetrics } from '../status/metrics.ts'
import type { StatusView } from '../status/view.ts'
import type { Snapshot } from '../state/snapshot.ts'
import { describeCause } from '../state/ready.ts'
import { readinessOfNode } from '../state/verdicts.ts'
import { reportsOf } from './reports.ts'

interface HealthOptions {
  view: StatusView
  signal: AbortSignal
  /** The current token. A caller that sends it as a bearer token may read everything, from any address. */
  token?: () => string | undefined
}

// The status page, and the files that it loads.
const PAGE = /^\/(status\.\w+)?$/
const ONE_NODE = '/readyz/'
const SETTINGS = { host: 'agent.listen', port: 'agent.listen' }

/**
 * Serves the status page, /healthz, /readyz, /readyz/sources, /readyz/NODE, /metrics and the reports of {@link reportsOf} on `host:port` until
 * `signal` aborts. `closed` resolves when the server has stopped. Throws `port_in_use` or `listen`.
 */
export async function serveHealth(
  listen: string,
  { view, signal, token: currentToken }: HealthOptions,
): Promise<{ url: string; closed: Promise<void> }> {
  const { host, port } = addressIn(listen)
  const publicRoutes: Record<string, () => AgentResponse> = {
    '/healthz': () => json(200, { status: 'ok' }),
    '/readyz': () => readinessResponse(view.snapshot()),
    '/readyz/sources': () => sourceReadiness(view),
    '/metrics': () => ({ status: 200, type: METRICS_TYPE, body: describeMetrics(view) }),
  }
  const privateRoutes = reportsOf(view)

  async function respond(request: IncomingMessage): Promise<AgentResponse> {
    const token = currentToken?.()
    const isAuthenticated = token !== undefined && (await hasToken(request, token))
    if (!isAuthenticated && isLoopback(host) && !hasLoopbackHost(request)) {
      return problem(403, 'host_forbidden', 'The Host header is not allowed. Use localhost, 127.0.0.1 or [::1].')
    }
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      const detail =
        'This port is read-only and accepts only GET. For reload, remove, leave, discover, pause and resume, run the rollcall command, which uses the control socket (agent.control).'
      return { ...problem(405, 'method_not_allowed', detail), headers: { Allow: 'GET, HEAD' } }
    }
    const [path = '', query] = request.url?.split('?', 2) ?? []
    const [publicRoute, privateRoute] = [ownEntry(publicRoutes, path), ownEntry(privateRoutes, path)]
    if (publicRoute !== undefined) return publicRoute()
    const mayRead = token === undefined ? isLocal(request) : isAuthenticated
    if (path.startsWith(ONE_NODE))
      return (await readinessOf(path.slice(ONE_NODE.length), { view, mayRead })) ?? notFound()
    if (PAGE.test(path)) {
      const refused =
        token === undefined ? 'elsewhere' : request.headers.authorization ? 'wrong-token' : 'without-token'
      // Most agents never show their page, so they do not load it.
      const { servePage } = await import('./page/route.ts')
      return (await servePage(path, view, mayRead ? 'admitted' : refused, new URLSearchParams(query))) ?? notFound()
    }
    if (privateRoute === undefined) return notFound()
    if (mayRead) return await privateRoute(new URLSearchParams(query))
    const advice =
      token === undefined
        ? 'Call from 127.0.0.1 or ::1 with a loopback Host header, or set agent.token and send it as a bearer token.'
        : "Send agent.token as a bearer token. rollcall's commands send it if its variable is set."
    return problem(403, 'caller_forbidden', `This caller may not read this path. ${advice}`)
  }

  function notFound(): AgentResponse {
    const paths = ['/', ...Object.keys(publicRoutes), `${ONE_NODE}<node>`, ...Object.keys(privateRoutes)].join(', ')
    return problem(404, 'not_found', `No such path. Use one of ${paths}.`)
  }

  const server = createHttpServer(respond)
  await listenOn(server, { host, port }, SETTINGS)
  const { port: bound } = server.address() as AddressInfo
  return { url: `http://${formatHostPort({ host, port: bound })}`, closed: closeWith(server, signal) }
}

async function hasToken({ headers: { authorization = '' } }: IncomingMessage, token: string): Promise<boolean> {
  const given = /^Bearer (.+)$/i.exec(authorization)?.[1]
  if (given === undefined) return false
  // Import it only for a request with a token: node:crypto costs each agent 1.5 MB of memory.
  const { createHash, timingSafeEqual } = await import('node:crypto')
  const hash = (text: string) => createHash('sha256').update(text).digest()
  return timingSafeEqual(hash(given), hash(token))
}

function hasLoopbackHost({ headers: { host = '' } }: IncomingMessage): boolean {
  return isLoopback(host.replace(/:\d+$/, ''))
}

function isLocal(request: IncomingMessage): boolean {
  const { host, origin = `http://${host}` } = request.headers
  const from = (request.socket.remoteAddress ?? '').replace(/^::ffff:/, '')
  return (from === '127.0.0.1' || from === '::1') && hasLoopbackHost(request) && origin === `http://${host}`
}

/** Throws `port_in_use` or `listen` if no server could listen on `host:port` now. */
export async function requireFree(listen: string): Promise<void> {
  const server = createServer()
  await listenOn(server, addressIn(listen), SETTINGS)
  server.close()
}

function addressIn(listen: string): HostPort {
  const [, bracketed, plain = '', port] = /^(?:\[(.+)\]|([^:]+)):(\d+)$/.exec(listen) ?? []
  return { host: bracketed ?? plain, port: Number(port) }
}

/** The response of /readyz. */
export function readinessResponse({ ready, causes, role }: Snapshot): AgentResponse {
  if (ready.status === 'true') return json(200, { status: 'ready' })
  const missing = causes.map(describeCause)
  return problem(503, 'not_ready', joinMessages([role.words.notReady, ...missing]), { missing })
}

function sourceReadiness(view: StatusView): AgentResponse {
  if (view.hasListed()) return json(200, { status: 'ready' })
  return problem(
    503,
    'not_ready',
    'No source has listed a node since the agent started. Run rollcall status to see why.',
  )
}

/** The readiness of one node, whose name may be URL-encoded. The message of an error can name other nodes, so only some callers get it. */
async function readinessOf(
  path: string,
  { view, mayRead }: { view: StatusView; mayRead: boolean },
): Promise<AgentResponse | undefined> {
  const node = decoded(path)
  if (node === undefined || !isNodeName(node)) return undefined
  const cause = await whyOutside(node, view)
  if (cause === undefined) return json(200, { status: 'ready', node })
  const summary = `${node} is not in the cluster (${cause.code}).`
  if (!mayRead) return problem(503, cause.code, `${summary} Run rollcall status for details.`, { node })
  // Most causes name the node themselves.
  const detail = cause.message.includes(node) ? cause.message : `${summary} ${cause.message}`
  return problem(503, cause.code, detail, { node })
}

/**
 * Returns why a node is not in the cluster, or is not known to be. Undefined if it is in. A controller also asks the node itself. The code names no
 * other node, but the message can.
 */
export async function whyOutside(node: NodeName, view: StatusView): Promise<ErrorInfo | undefined> {
  const snapshot = view.snapshot()
  const readiness = readinessOfNode(snapshot, node)
  if (readiness.status !== 'true') return readiness
  return snapshot.members.has(node) ? await view.confirm(node).then(() => undefined, describeError) : undefined
}

function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text)
  } catch {
    return undefined // it has a % that encodes nothing
  }
}
