import { connect, type NetConnectOpts } from 'node:net'
import { resolve } from 'node:path'
import { AnyCodeError, RollcallError } from '../../core/common/error.ts'

/** What a running agent does on request. */
export type ControlCommand = 'leave' | 'discover' | 'pause' | 'resume'

// Longer than the 10 s in which an agent tries to leave the mesh, and than the 30 s of a round.
const TIMEOUT_MS = { leave: 15_000, discover: 35_000, pause: 5_000, resume: 5_000 }
// There is no agent at the socket: it does not exist, or its agent has died.
const ABSENT = new Set(['ENOENT', 'ECONNREFUSED'])

/** Returns where the control socket listens: at its path. On Windows it is a named pipe, whose name is made of the path. */
export function addressOf(path: string, platform: string = process.platform): string {
  return platform === 'win32' ? `\\\\.\\pipe\\rollcall-${resolve(path).replaceAll(/[\\/:]/g, '-')}` : path
}

/**
 * Gives an order to the agent at a control socket, and returns its answer. Undefined if no agent answers there. Throws the code of the agent
 * if it could not do it, and `agent_unreachable` if the socket is not an agent's, or not this user's.
 */
export async function sendCommand(path: string, order: ControlCommand): Promise<unknown> {
  let answer: string
  try {
    answer = await post(addressOf(path), order)
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException
    if (ABSENT.has(code ?? '')) return undefined
    throw unreachable(path, order, code ?? message, cause)
  }
  const [, status, text = ''] = /^HTTP\/1\.\d (\d{3}) .*?\r\n\r\n(.*)$/s.exec(answer) ?? []
  if (status === undefined) {
    throw unreachable(path, order, answer === '' ? 'the end of the connection' : 'no HTTP')
  }
  const document = parse(text)
  if (status === '200') return document
  const { code = `${order}_failed`, detail = text } = document as { code?: string; detail?: string }
  throw new AnyCodeError(code, `[${order}] expected the agent to ${order}, got ${status}: ${detail}`)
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

function unreachable(path: string, order: ControlCommand, got: string, cause?: unknown): RollcallError {
  const advice = got === 'EACCES' ? 'run this command as the user of the agent' : "is it rollcall's?"
  const message = `[${order}] expected the agent on ${path} to answer, got ${got}: ${advice}`
  return new RollcallError('agent_unreachable', message, { cause })
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return {} // the text itself is shown
  }
}

/** Sends a POST and returns the whole answer, head and body. It uses a socket: `node:http` takes longer to load than the answer needs. */
function post(path: string, order: ControlCommand): Promise<string> {
  return new Promise((done, reject) => {
    let answer = ''
    const ms = TIMEOUT_MS[order]
    const socket = connect({ path })
    socket.setTimeout(ms, () => socket.destroy(new Error(`nothing for ${ms / 1_000} s`)))
    socket.setEncoding('utf8').on('data', (chunk: string) => (answer += chunk))
    socket.on('error', reject).on('end', () => done(answer))
    // With HTTP/1.0 the answer has no chunks, so it needs no parser.
    socket.write(`POST /v1/${order} HTTP/1.0\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n`)
  })
}
