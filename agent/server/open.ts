// The two servers of a long-running agent: the control socket (control-socket.ts) takes commands, and the HTTP server (http.ts) is read-only. Each is
// loaded only if the config asks for it.
import type { Config } from '../../core/config/config.ts'
import { controlPathOf } from '../../core/config/control-path.ts'
import { describeError } from '../../core/common/error.ts'
import type { Log } from '../../runtime/log.ts'
import type { Events } from '../run/events.ts'
import type { Controls } from './control-socket.ts'
import type { StatusView } from '../status/view.ts'

/** What the servers show, and until when. */
interface AgentServerOptions {
  readonly view: StatusView
  readonly signal: AbortSignal
  readonly log: Log
  readonly emit: Events['emit']
}

/** Opens the control socket. Undefined if there is none, or if the default one cannot be opened: the agent can do its work without it. */
export async function openControlSocket(
  { agent }: Config,
  { view, signal, log, emit, controls }: AgentServerOptions & { controls: Controls },
): Promise<{ closed: Promise<void> } | undefined> {
  const path = controlPathOf(agent)
  if (path === undefined) return undefined
  const [socket, { reportsOf }] = await Promise.all([import('./control-socket.ts'), import('./reports.ts')])
  try {
    const server = await socket.serveControl(path, { controls, reports: reportsOf(view), signal })
    log.info({ control: path }, 'control socket listening')
    return server
  } catch (error) {
    const { code, message } = describeError(error)
    if (code !== 'control_failed' || agent.control !== undefined) throw error
    emit({ type: 'control_failed', code, message })
    return undefined
  }
}

/** Opens the HTTP server. Undefined without `agent.listen`. */
export async function openHealthServer(
  config: () => Config,
  { view, signal, log }: AgentServerOptions,
): Promise<{ closed: Promise<void> } | undefined> {
  const { listen } = config().agent
  if (listen === undefined) return undefined
  const { serveHealth } = await import('./http.ts')
  const server = await serveHealth(listen, { view, signal, token: () => config().agent.token })
  log.info({ url: server.url }, 'http server listening: status page, /healthz, /readyz, /metrics, /v1')
  return server
}
