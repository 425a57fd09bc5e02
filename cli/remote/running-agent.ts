// Reads the reports of a running agent (/v1/status, /v1/plan, /v1/mesh, /v1/events) over its control socket, or over `agent.listen` as a fallback.
// Commands that change the agent use only the socket: see agent/server/control-client.ts.
import { get, type IncomingMessage, type RequestOptions } from 'node:http'
import type { HostPort } from '../../core/common/host-port.ts'
import type { Config } from '../../core/config/config.ts'
import { AnyCodeError, RollcallError } from '../../core/common/error.ts'
import { parseJson } from '../../core/common/json.ts'
import { addressOf } from '../../agent/server/control-client.ts'
import type { AgentStatus } from '../../agent/status/status.ts'
import { findControl } from './find-control.ts'

// Longer than the 10 s that the nodes have to list their connections for /v1/mesh. The other reports respond immediately.
const HEAD_TIMEOUT_MS = 12_000

/** What is needed to find the running agent: its config and the path of the config file. */
export interface AgentLocation {
  readonly config: Config
  readonly file: string
  /** The digest of the file, which the agent compares with that of the config that it runs. */
  readonly digest: string
}

/**
 * Requests a report such as /v1/status. Throws the agent's error code if it refuses the request, and `agent_unreachable` if no agent responds.
 */
export async function requestReport(path: string, { config, file }: AgentLocation): Promise<IncomingMessage> {
  const control = findControl(config, file)
  const { listen, token } = config.agent
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` }
  const targets: [address: string, RequestOptions][] = []
  if (control !== undefined) targets.push([control, { socketPath: addressOf(control) }])
  if (listen !== undefined) targets.push([listen, { ...localAddress(listen), headers }])
  const failures: string[] = []
  let socketError: unknown
  for (const [address, options] of targets) {
    try {
      return await requireSuccess(await request({ ...options, path }), { path, address })
    } catch (error) {
      if (error instanceof RollcallError) throw error
      if (address === control) socketError = error
      const { code, message } = error as NodeJS.ErrnoException
      failures.push(`${code ?? message} from ${address}`)
    }
  }
  const tried = failures.length === 0 ? 'no control socket and no agent.listen' : failures.join(' and ')
  const advice =
    'Start rollcall agent with this config, and run this command as the same user (with DynamicUser, as root).'
  throw new RollcallError('agent_unreachable', `Cannot reach a running agent (${tried}). ${advice}`, {
    cause: socketError,
  })
}

/** Whether an error of {@link requestReport} means that the control socket exists and nobody listens on it. */
export function isStaleSocket(error: unknown): boolean {
  return error instanceof RollcallError && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED'
}

/** Reads a whole report, which is JSON. */
export async function readReport<Report>(path: string, address: AgentLocation): Promise<Report> {
  const response = await requestReport(path, address)
  return JSON.parse(Buffer.concat(await response.toArray()).toString()) as Report
}

/** Reads the agent's status, which also says whether it runs this config. */
export function readStatus(location: AgentLocation): Promise<AgentStatus> {
  return readReport<AgentStatus>(`/v1/status?config=${location.digest}`, location)
}

/** The address at which a program on this machine reaches a server that listens on `listen` (`host:port`). */
export function localAddress(listen: string): HostPort {
  const [, host = '', port] = /^(.+):(\d+)$/.exec(listen) ?? []
  const bound = host.replace(/^\[|\]$/g, '')
  // A server on `::` accepts IPv4 too, and a container may have no ::1.
  return { host: bound === '0.0.0.0' || bound === '::' ? '127.0.0.1' : bound, port: Number(port) }
}

function request(options: RequestOptions): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const giveUp = () => pending.destroy(new Error(`no response for ${HEAD_TIMEOUT_MS / 1_000} s`))
    const timer = setTimeout(giveUp, HEAD_TIMEOUT_MS)
    const pending = get({ ...options, agent: false }, (response) => {
      clearTimeout(timer)
      resolve(response)
    })
    pending.on('error', (error) => {
      clearTimeout(timer)
      reject(error)
    })
  })
}

async function requireSuccess(
  response: IncomingMessage,
  { path, address }: { path: string; address: string },
): Promise<IncomingMessage> {
  if (response.statusCode === 200) return response
  const text = Buffer.concat(await response.toArray()).toString()
  const { code = 'agent_refused', detail = text } = (parseJson(text) ?? {}) as { code?: string; detail?: string }
  const failure = `The agent on ${address} responded to ${path.split('?')[0]} with HTTP ${response.statusCode}.`
  throw new AnyCodeError(code, `${failure} ${detail}`)
}
