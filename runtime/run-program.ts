import { type ChildProcess, spawn } from 'node:child_process'
import { RollcallError } from '../core/common/error.ts'
import { firstLine } from '../core/common/excerpt.ts'
import { secretsOf, withoutSecrets } from '../core/schema/redact.ts'
import { decodeUtf8 } from './utf8.ts'
import { isTimedOut, withTimeout } from './with-timeout.ts'

/** The limits of one run. */
export interface ProgramOptions {
  /** Kills the program; `runProgram` then rejects with the signal's reason. */
  signal: AbortSignal
  /** After this time the program is killed, in ms. */
  timeoutMs: number
  /** The command as configured, if node names were substituted into it. Its arguments are redacted from messages, and the names are not. */
  template?: readonly string[]
}

// A list of 10,000 members as JSON is below 2 MB. A program that prints more is not printing a node list.
const MAX_OUTPUT_BYTES = 8 * 1024 * 1024
const MAX_STDERR_BYTES = 4 * 1024
// Between SIGTERM and SIGKILL.
const KILL_AFTER_MS = 1_000

/**
 * Runs a program without a shell, and gives its standard output. Throws `program_not_found`, `program_failed` (the exit code is not
 * 0), `program_output` (too much output), `timeout`, or the signal's reason. A program that still runs then is killed, together with
 * the processes that it started.
 */
export async function runProgram(command: readonly string[], options: ProgramOptions): Promise<Buffer> {
  const { signal, timeoutMs } = options
  signal.throwIfAborted()
  return withTimeout({ ms: timeoutMs, signal }, (limit) => run(command, { ...options, signal: limit }))
}

/** Like {@link runProgram}, for output that is text. Also throws `bad_output` if that is not UTF-8. */
export async function readProgramOutput(command: readonly string[], options: ProgramOptions): Promise<string> {
  const text = decodeUtf8(await runProgram(command, options))
  if (text !== undefined) return text
  const advice = 'If it prints a file, save that file as UTF-8.'
  throw new RollcallError('bad_output', `The output of ${command[0]} is not UTF-8 text. ${advice}`)
}

async function run(
  command: readonly string[],
  { signal, timeoutMs, template = command }: ProgramOptions,
): Promise<Buffer> {
  const [file = '', ...args] = command
  const { promise, resolve, reject } = Promise.withResolvers<Buffer>()
  // The program gets its own process group, so that the processes that it starts can be killed with it.
  const child: ChildProcess = spawn(file, args, { stdio: ['ignore', 'pipe', 'pipe'], detached: true })
  child.once('error', (cause: NodeJS.ErrnoException) => {
    const missing = cause.code === 'ENOENT' || cause.code === 'EACCES'
    const advice = missing
      ? 'Use its full path, and check that this user may execute it.'
      : 'Check the limits on processes, open files and memory.'
    const message = `Cannot run ${file} (${cause.code}). ${advice}`
    reject(new RollcallError(missing ? 'program_not_found' : 'program_failed', message, { cause }))
  })
  const output: Buffer[] = []
  let bytes = 0
  let errorOutput = ''
  let reason: unknown
  let force: NodeJS.Timeout | undefined

  function end(why: unknown): void {
    if (reason !== undefined) return
    reason = why
    kill(child, 'SIGTERM')
    force = setTimeout(() => kill(child, 'SIGKILL'), KILL_AFTER_MS)
    // A process that left the group may hold the pipes forever.
    child.stdout?.destroy()
    child.stderr?.destroy()
  }

  const timedOut = `${file} did not exit within ${timeoutMs} ms.`
  const abort = () => end(isTimedOut(signal) ? new RollcallError('timeout', timedOut) : signal.reason)
  signal.addEventListener('abort', abort, { once: true })

  // A process that could not start (no file descriptors left) has no streams.
  child.stdout?.on('data', (chunk: Buffer) => {
    bytes += chunk.length
    if (bytes <= MAX_OUTPUT_BYTES) output.push(chunk)
    else end(new RollcallError('program_output', `${file} printed more than ${MAX_OUTPUT_BYTES} bytes.`))
  })
  child.stderr?.on('data', (chunk: Buffer) => {
    if (errorOutput.length < MAX_STDERR_BYTES) errorOutput += chunk.toString().slice(0, MAX_STDERR_BYTES)
  })
  child.once('close', (code, killedBy) => {
    if (reason !== undefined) return reject(reason)
    if (code === 0) return resolve(Buffer.concat(output))
    const detail = firstLine(withoutSecrets(errorOutput, secretsOf({ command: template })))
    const ending = killedBy === null ? `exited with code ${code}` : `was killed by ${killedBy}`
    const message = `${file} ${ending}${detail ? `: ${detail}` : '.'}`
    reject(new RollcallError('program_failed', message))
  })
  try {
    return await promise
  } finally {
    clearTimeout(force)
    signal.removeEventListener('abort', abort)
    // Processes that the program left in its group would run forever.
    if (reason !== undefined) kill(child, 'SIGKILL')
  }
}

function kill({ pid }: ChildProcess, signal: NodeJS.Signals): void {
  if (pid === undefined) return
  try {
    process.kill(-pid, signal)
  } catch (error) {
    // The process ended a moment ago.
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}
