import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { CLI } from '../../support/cli-process.ts'
import type { Host } from '../../support/namespaces.ts'

export type LogEntry = Readonly<Record<string, unknown>>

/** A process that runs rollcall's command line on a host. */
export interface Rollcall {
  readonly pid: number
  /** The last lines of its log. */
  log(): string
  /** Kills the process, like a crash. */
  kill(): Promise<void>
  /** Asks the process to end. Returns its exit code. */
  stop(): Promise<number | null>
}

export interface RollcallOptions {
  readonly host: Host
  readonly onLog?: (entry: LogEntry) => void
  /** The beginning of the log line that shows that it has started. */
  readonly upAt: string
}

// Enough lines to understand a failed test.
const KEPT_LINES = 200

/** Starts `rollcall` with these arguments. Resolves when it has started. It ends with this process at the latest. */
export async function startRollcall(args: readonly string[], options: RollcallOptions): Promise<Rollcall> {
  const { host, upAt, onLog = () => {} } = options
  const [program = '', ...rest] = [...host.enter, process.execPath, CLI, ...args]
  // Ignores the epmd settings of the environment.
  const env = { ...process.env, ERL_EPMD_PORT: undefined, ERL_EPMD_ADDRESS: undefined }
  const child = spawn(program, rest, { stdio: ['ignore', 'ignore', 'pipe'], env })
  // The last lines can arrive after the process has ended, so wait for `close`.
  const ended = once(child, 'close')
  const lines: string[] = []
  const up = Promise.withResolvers<void>()
  createInterface(child.stderr).on('line', (line) => {
    lines.push(line)
    if (lines.length > KEPT_LINES) lines.shift()
    const entry = parse(line)
    if (entry === undefined) return
    onLog(entry)
    if (String(entry['msg']).startsWith(upAt)) up.resolve()
  })
  const kill = () => child.kill('SIGKILL')
  process.once('exit', kill)
  child.once('exit', (code, signal) => {
    process.off('exit', kill)
    up.reject(
      new Error(`rollcall ${args.join(' ')} ended with ${signal ?? code} before it was up:\n${lines.join('\n')}`),
    )
  })
  await up.promise
  return {
    pid: child.pid ?? 0,
    log: () => lines.join('\n'),
    async kill() {
      kill()
      await ended
    },
    async stop() {
      // A process that was stopped with SIGSTOP only handles SIGTERM after SIGCONT.
      for (const signal of ['SIGTERM', 'SIGCONT'] as const) child.kill(signal)
      await ended
      return child.exitCode
    },
  }
}

/** Node does not log its own crash as JSON, and a kill can cut a line. */
function parse(line: string): LogEntry | undefined {
  try {
    return JSON.parse(line)
  } catch {
    return undefined
  }
}
