// The control socket: HTTP on a Unix socket that only the agent's user can open. It is the only way for another process to change a running agent.
// Binding it also acts as a lock, which keeps a second agent away from the same node.
import { existsSync, lstatSync, mkdirSync, unlinkSync } from 'node:fs'
import type { IncomingMessage, Server } from 'node:http'
import { dirname } from 'node:path'
import { describeError, RollcallError } from '../../core/common/error.ts'
import { ownEntry } from '../../core/plan/state.ts'
import { closeWith, createHttpServer, type AgentResponse, json, problem } from './respond.ts'
import { addressOf, type CommandResult, type ControlCommand, isAgentListening } from './control-client.ts'
import type { Discovery } from '../run/discover.ts'
import type { ReportHandler } from './reports.ts'

/** What the control socket can make an agent do. */
export interface Controls extends Record<ControlCommand, (query: URLSearchParams) => unknown> {
  leave: () => Promise<CommandResult>
  discover: () => Promise<Discovery>
  pause: () => Promise<CommandResult>
  resume: () => Promise<CommandResult>
  reload: () => Promise<{ file: string }>
  remove: (query: URLSearchParams) => Promise<void>
}

interface ControlOptions {
  readonly controls: Controls
  readonly reports?: Readonly<Record<string, ReportHandler>>
  readonly signal: AbortSignal
}

/**
 * Accepts commands on the Unix socket at `path` until `signal` aborts: POST /v1/NAME for each of `controls`. Serves GET
 * for each path in `reports`. Replaces the socket of an agent that has died. Throws `agent_running` if another agent is
 * listening there, and `control_failed` if the socket cannot be created. `closed` resolves when the server has stopped.
 */
export async function serveControl(
  path: string,
  { controls, reports = {}, signal }: ControlOptions,
): Promise<{ closed: Promise<void> }> {
  const commands: Record<string, (query: URLSearchParams) => unknown> = Object.fromEntries(
    Object.entries(controls).map(([name, run]) => [`/v1/${name}`, run]),
  )

  async function respond({ method, url = '' }: IncomingMessage): Promise<AgentResponse> {
    const [path = '', query] = url.split('?', 2)
    const [command, report] = [ownEntry(commands, path), ownEntry(reports, path)]
    if (command === undefined && report === undefined) {
      const paths = Object.keys({ ...commands, ...reports }).join(', ')
      return problem(404, 'not_found', `No such path. Use one of ${paths}.`)
    }
    const allowed = command === undefined ? 'GET' : 'POST'
    if (method !== allowed) {
      const detail = `Method not allowed. Use ${allowed}.`
      return { ...problem(405, 'method_not_allowed', detail), headers: { Allow: allowed } }
    }
    if (report !== undefined) return await report(new URLSearchParams(query))
    try {
      return json(200, (await command?.(new URLSearchParams(query))) ?? {})
    } catch (error) {
      const { code, message } = describeError(error)
      return problem(503, code, message)
    }
  }

  const server = createHttpServer(respond)
  try {
    await bind(server, path)
  } catch (cause) {
    if (cause instanceof RollcallError) throw cause
    const { code, message } = cause as NodeJS.ErrnoException
    if (code === 'EADDRINUSE') throw running(path)
    const advice = 'Check that this user may write there, or set agent.control to another path.'
    const failure = `Cannot create the control socket ${path} (${code ?? message}).`
    throw new RollcallError('control_failed', `${failure} ${advice}`, { cause })
  }
  return { closed: closeWith(server, signal) }
}

async function bind(server: Server, path: string): Promise<void> {
  const address = addressOf(path)
  // On Windows the address is a pipe. It ends with its process, and only its owner can write to it.
  const isFile = address === path
  if (isFile) {
    // Not `recursive`: Node would then try forever to create a directory in /proc.
    try {
      mkdirSync(dirname(path), { mode: 0o700 })
    } catch (error) {
      if (!existsSync(dirname(path))) throw error
    }
    const deadInode = await findDeadSocket(path)
    // Another agent may have replaced the dead socket meanwhile. There is no `await` between this check and `listen`.
    if (deadInode !== undefined && lstatSync(path, { throwIfNoEntry: false })?.ino === deadInode) unlinkSync(path)
  }
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject)
    // The socket must have mode 0600 from the start. `listen` creates it before it returns.
    const before = isFile ? process.umask(0o177) : undefined
    try {
      server.listen({ path: address, exclusive: true }, resolve)
    } finally {
      if (before !== undefined) process.umask(before)
    }
  })
}

/** Returns the inode of the socket that a dead agent left. Undefined if the path is free. Throws if something else is there. */
async function findDeadSocket(path: string): Promise<number | undefined> {
  const found = lstatSync(path, { throwIfNoEntry: false })
  if (found === undefined) return undefined
  if (!found.isSocket()) {
    const message = `${path} exists and is not a socket. Remove it, or set agent.control to another path.`
    throw new RollcallError('control_failed', message)
  }
  if (await isAgentListening({ path })) throw running(path)
  return found.ino
}

function running(path: string): RollcallError {
  const message = `Another agent is already running (control socket: ${path}). Stop it, or set a different agent.control.`
  return new RollcallError('agent_running', message)
}
