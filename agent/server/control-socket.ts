import { existsSync, lstatSync, mkdirSync, unlinkSync } from 'node:fs'
import type { IncomingMessage, Server } from 'node:http'
import { dirname } from 'node:path'
import { describeError, RollcallError } from '../../core/common/error.ts'
import { ownEntry } from '../../core/plan/state.ts'
import { closeWith, createAnswering, type AgentAnswer, json, problem } from './respond.ts'
import { addressOf, type ControlCommand, isAgentListening } from './control-client.ts'
import type { Discovery } from '../run/discover.ts'
import type { AnswerReport } from './reports.ts'

/** What the control socket can make an agent do. */
export interface Controls extends Record<ControlCommand, () => unknown> {
  leave: () => Promise<void>
  discover: () => Promise<Discovery>
  pause: () => void
  resume: () => void
}

/** What {@link serveControl} does and shows. */
export interface ControlOptions {
  readonly controls: Controls
  readonly reports?: Readonly<Record<string, AnswerReport>>
  readonly signal: AbortSignal
}

/**
 * Takes orders on the Unix socket at `path` until `signal` aborts: POST /v1/leave, /v1/discover, /v1/pause and /v1/resume. Answers GET for
 * each path in `reports`. Only this user can connect. Replaces the socket of an agent that has died. Throws `agent_running` if another agent answers there, and `control_failed`
 * if the socket cannot be made. `closed` resolves when the server has stopped.
 */
export async function serveControl(
  path: string,
  { controls, reports = {}, signal }: ControlOptions,
): Promise<{ closed: Promise<void> }> {
  const orders: Record<string, () => unknown> = {
    '/v1/leave': controls.leave,
    '/v1/discover': controls.discover,
    '/v1/pause': controls.pause,
    '/v1/resume': controls.resume,
  }

  async function answer({ method, url = '' }: IncomingMessage): Promise<AgentAnswer> {
    const [path = '', query] = url.split('?', 2)
    const [order, report] = [ownEntry(orders, path), ownEntry(reports, path)]
    if (order === undefined && report === undefined) {
      const paths = Object.keys({ ...orders, ...reports }).join(', ')
      return problem(404, 'not_found', `expected ${paths}, got another path`)
    }
    const allowed = order === undefined ? 'GET' : 'POST'
    if (method !== allowed) {
      const expected = `expected ${allowed}, got another method`
      return { ...problem(405, 'method_not_allowed', expected), headers: { Allow: allowed } }
    }
    if (report !== undefined) return await report(new URLSearchParams(query))
    try {
      return json(200, (await order?.()) ?? {})
    } catch (error) {
      const { code, message } = describeError(error)
      return problem(503, code, `expected the agent to do this, got ${message}`)
    }
  }

  const server = createAnswering(answer)
  try {
    await bind(server, path)
  } catch (cause) {
    if (cause instanceof RollcallError) throw cause
    const { code, message } = cause as NodeJS.ErrnoException
    if (code === 'EADDRINUSE') throw running(path)
    const advice = 'may this user write there? agent.control sets another path'
    const expected = `[agent] expected to make the control socket ${path}, got ${code ?? message}: ${advice}`
    throw new RollcallError('control_failed', expected, { cause })
  }
  return { closed: closeWith(server, signal) }
}

async function bind(server: Server, path: string): Promise<void> {
  const address = addressOf(path)
  // On Windows the address is a pipe. It ends with its process, and only its owner can write to it.
  const isFile = address === path
  if (isFile) {
    // Not `recursive`: Node would then try for ever to make a folder in /proc.
    try {
      mkdirSync(dirname(path), { mode: 0o700 })
    } catch (error) {
      if (!existsSync(dirname(path))) throw error
    }
    const left = await findDeadSocket(path)
    // Another agent may have replaced the dead socket meanwhile. From here to `listen` nothing waits.
    if (left !== undefined && lstatSync(path, { throwIfNoEntry: false })?.ino === left) unlinkSync(path)
  }
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject)
    // The socket must have the mode 0600 from its first instant. `listen` creates it before it returns.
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
    const message = `[agent] expected a socket or nothing at ${path}, got another file: remove it, or set agent.control to another path`
    throw new RollcallError('control_failed', message)
  }
  if (await isAgentListening({ path })) throw running(path)
  return found.ino
}

function running(path: string): RollcallError {
  const message = `[agent] expected no other agent for this node, got one that answers on ${path}: stop it, or give this one an agent.control of its own`
  return new RollcallError('agent_running', message)
}
