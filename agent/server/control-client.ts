// The client of the control socket, for the commands that change a running agent.
import { connect, type NetConnectOpts } from 'node:net'
import { resolve } from 'node:path'
import { AnyCodeError, RollcallError } from '../../core/common/error.ts'
import { parseJson } from '../../core/common/json.ts'

/** What a running agent does on request. */
export type ControlCommand = 'leave' | 'discover' | 'pause' | 'resume' | 'reload' | 'remove'

/** The result of a command that has succeeded. */
export interface CommandResult {
  /** What the operator should know all the same. */
  readonly warning?: string | undefined
}

interface Problem {
  readonly code?: string
  readonly detail?: string
}

// Each is longer than the agent's own time limits for that command.
const TIMEOUT_MS = { leave: 15_000, discover: 35_000, pause: 5_000, resume: 5_000, reload: 40_000, remove: 55_000 }
// There is no agent at the socket: it does not exist, or its agent has died.
const ABSENT = new Set(['ENOENT', 'ECONNREFUSED'])

/** Returns where the control socket listens: at its path. On Windows it is a named pipe, whose name is derived from the path. */
export function addressOf(path: string, platform: string = process.platform): string {
  return platform === 'win32' ? `\\\\.\\pipe\\rollcall-${resolve(path).replaceAll(/[\\/:]/g, '-')}` : path
}

/**
 * Sends a command to the agent at a control socket, and returns its result. Undefined if no agent is listening there. Throws the agent's error code
 * if the command failed, and `agent_unreachable` if the socket is not an agent's, or not this user's.
 */
export async function sendCommand(path: string, command: ControlCommand, node?: string): Promise<unknown> {
  let response: string
  try {
    response = await post(addressOf(path), command, node)
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException
    if (ABSENT.has(code ?? '')) return undefined
    throw unreachable(path, command, code ?? message, cause)
  }
  const [, status, text = ''] = /^HTTP\/1\.\d (\d{3}) .*?\r\n\r\n(.*)$/s.exec(response) ?? []
  if (status === undefined) {
    throw unreachable(path, command, response === '' ? 'connection closed' : 'the response is not HTTP')
  }
  const document = parseJson(text) ?? {}
  if (status === '200') return document
  const { code = `${command}_failed`, detail = `It responded with HTTP ${status}: ${text}` } = document as Problem
  const action = node === undefined ? command : `${command} the node`
  throw new AnyCodeError(code, `The agent could not ${action}. ${detail}`)
}

/** Whether a program accepts connections at this address. Rejects if this user may not connect to the socket there. */
export async function isAgentListening(address: NetConnectOpts): Promise<boolean> {
  return await new Promise((done, reject) => {
    const socket = connect(address)
    socket.on('connect', () => {
      socket.destroy()
      done(true)
    })
    socket.on('error', (error: NodeJS.ErrnoException) => (error.code === 'EACCES' ? reject(error) : done(false)))
  })
}

function unreachable(path: string, command: ControlCommand, reason: string, cause?: unknown): RollcallError {
  const advice =
    reason === 'EACCES' ? "Run this command as the agent's user." : 'Check that the socket belongs to a rollcall agent.'
  const message = `Cannot send ${command} to the agent at ${path} (${reason}). ${advice}`
  return new RollcallError('agent_unreachable', message, { cause })
}

/** Sends a POST and returns the raw response. It uses a plain socket, because loading `node:http` takes longer than the request. */
function post(path: string, command: ControlCommand, node: string | undefined): Promise<string> {
  const query = node === undefined ? '' : `?node=${encodeURIComponent(node)}`
  return new Promise((done, reject) => {
    let response = ''
    const ms = TIMEOUT_MS[command]
    const socket = connect({ path })
    socket.setTimeout(ms, () => socket.destroy(new Error(`no response for ${ms / 1_000} s`)))
    socket.setEncoding('utf8').on('data', (chunk: string) => (response += chunk))
    socket.on('error', reject).on('end', () => done(response))
    // With HTTP/1.0 the response is not chunked, so it needs no parser.
    socket.write(`POST /v1/${command}${query} HTTP/1.0\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n`)
  })
}
