import { get, type IncomingMessage, type RequestOptions } from 'node:http'
import type { HostPort } from '../../core/common/host-port.ts'
import type { Config } from '../../core/config/config.ts'
import { AnyCodeError, RollcallError } from '../../core/common/error.ts'
import { parseJson } from '../../core/common/json.ts'
import { addressOf } from '../../agent/server/control-client.ts'
import { findControl } from './find-control.ts'

// Longer than the 10 s in which the members list their connections for /v1/mesh. Everything else is there at once.
const HEAD_TIMEOUT_MS = 12_000

/** The place of the running agent: its config, and the file that the config is in. */
export interface AgentPlace {
  readonly config: Config
  readonly file: string
}

/**
 * Requests a report of the running agent, as /v1/status: from its control socket, else from `agent.listen`. Throws the code of the agent if it
 * has no such report, and `agent_unreachable` if no agent answers.
 */
export async function requestReport(path: string, { config, file }: AgentPlace): Promise<IncomingMessage> {
  const control = findControl(config, file)
  const { listen, token } = config.agent
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` }
  const places: [string, RequestOptions][] = [
    ...(control === undefined ? [] : [[control, { socketPath: addressOf(control) }] as [string, RequestOptions]]),
    ...(listen === undefined ? [] : [[listen, { ...nearbyAddress(listen), headers }] as [string, RequestOptions]]),
  ]
  const failures: string[] = []
  let socketError: unknown
  for (const [place, options] of places) {
    try {
      return await requireSuccess(await request({ ...options, path }), { path, place })
    } catch (error) {
      if (error instanceof RollcallError) throw error
      if (place === control) socketError = error
      const { code, message } = error as NodeJS.ErrnoException
      failures.push(`${code ?? message} from ${place}`)
    }
  }
  const got = failures.length === 0 ? 'no place to ask' : failures.join(' and ')
  const advice = 'start rollcall agent with this config, and run this command as its user'
  throw new RollcallError('agent_unreachable', `[rollcall] expected a running agent, got ${got}: ${advice}`, {
    cause: socketError,
  })
}

/** Whether an error of {@link requestReport} means that the control socket exists and nobody listens on it. */
export function isStaleSocket(error: unknown): boolean {
  return error instanceof RollcallError && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED'
}

/** Reads a whole report, which is JSON. */
export async function readReport<Report>(path: string, place: AgentPlace): Promise<Report> {
  const response = await requestReport(path, place)
  return JSON.parse(Buffer.concat(await response.toArray()).toString()) as Report
}

/** The address at which a program on this machine reaches a server that listens on `listen` (`host:port`). */
export function nearbyAddress(listen: string): HostPort {
  const [, host = '', port] = /^(.+):(\d+)$/.exec(listen) ?? []
  const bound = host.replace(/^\[|\]$/g, '')
  return { host: { '0.0.0.0': '127.0.0.1', '::': '::1' }[bound] ?? bound, port: Number(port) }
}

function request(options: RequestOptions): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const giveUp = () => asked.destroy(new Error(`nothing for ${HEAD_TIMEOUT_MS / 1_000} s`))
    const timer = setTimeout(giveUp, HEAD_TIMEOUT_MS)
    const asked = get({ ...options, agent: false }, (response) => {
      clearTimeout(timer)
      resolve(response)
    })
    asked.on('error', (error) => {
      clearTimeout(timer)
      reject(error)
    })
  })
}

async function requireSuccess(
  response: IncomingMessage,
  { path, place }: { path: string; place: string },
): Promise<IncomingMessage> {
  if (response.statusCode === 200) return response
  const text = Buffer.concat(await response.toArray()).toString()
  const { code = 'agent_refused', detail = text } = (parseJson(text) ?? {}) as { code?: string; detail?: string }
  const advice = response.statusCode === 404 ? ': restart the agent with this version of rollcall' : ''
  const expected = `[rollcall] expected ${path} from the agent on ${place}`
  throw new AnyCodeError(code, `${expected}, got ${response.statusCode}${advice || `: ${detail}`}`)
}
