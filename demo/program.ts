// Runs one child process of the demo and parses its log.
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseJson } from '../core/common/json.ts'

/** A process that the demo has started. */
export interface Program {
  readonly pid: number | undefined
  readonly isRunning: boolean
  /** How the process ended, in words for a person: the signal, or the exit code with the last line of its log. */
  readonly end: string
  /** Waits for the end of the process. Returns the last line of its log, unless its exit code is 0. */
  failure(): Promise<string | undefined>
  /** Kills the process by SIGKILL, as in a crash. */
  kill(): Promise<void>
  /** Stops `rollcall` by SIGTERM, and kills it if it still runs after 5 s. Kills any other program at once. */
  stop(): Promise<void>
}

/** How to run the process, and what to call when it logs. */
export interface DemoProgramOptions {
  /** Called with each line of the log. */
  readonly onLog?: (entry: Record<string, unknown>) => void
  /** The program to run. @default rollcall */
  readonly file?: string
  readonly env?: NodeJS.ProcessEnv
}

const CLI = fileURLToPath(new URL('../cli/main.ts', import.meta.url))
// Much longer than a JavaScript node needs: it takes its name out of epmd and exits, within milliseconds.
const STOP_TIMEOUT_MS = 5_000

/** Starts `rollcall` with these arguments. The process is killed when this one exits. */
export function startProgram(args: readonly string[], { onLog, file, env }: DemoProgramOptions = {}): Program {
  const [program, ...given] = file === undefined ? [process.execPath, CLI, ...args] : [file, ...args]
  const child = spawn(program, given, {
    stdio: ['ignore', 'ignore', 'pipe'],
    // A process group of its own: Ctrl-C then reaches only the demo, which stops the others in order.
    detached: true,
    // By default a JavaScript node that serves epmd listens on every interface, as epmd does. The demo needs only loopback.
    env: { ...process.env, ERL_EPMD_ADDRESS: '127.0.0.1', ...env },
  })
  // Unlike `exit`, `close` also waits for the rest of the log, and for the child processes of an Erlang node.
  const ended = new Promise((resolve) => child.once('close', resolve))
  let lastLine = 'no log output'
  child.on('error', ({ code, message }: NodeJS.ErrnoException) => {
    lastLine = code === 'ENOENT' ? `${program} is not in the PATH` : message
  })
  createInterface({ input: child.stderr }).on('line', (line) => {
    // Config errors and crashes are printed as text, and a kill may truncate a line.
    const entry = parseJson(line) as Record<string, unknown> | undefined
    lastLine = typeof entry?.['msg'] === 'string' ? entry['msg'] : line
    if (entry !== undefined) onLog?.(entry)
  })
  const kill = () => child.kill('SIGKILL')
  // This comes first, so that nothing writes to the demo's directory after its removal.
  process.prependOnceListener('exit', kill)
  child.once('close', () => process.off('exit', kill))

  return {
    pid: child.pid,
    get isRunning() {
      return child.exitCode === null && child.signalCode === null
    },
    get end() {
      return child.signalCode ?? `exit code ${child.exitCode}, ${lastLine}`
    },
    async failure() {
      await ended
      return child.exitCode === 0 ? undefined : lastLine
    },
    async kill() {
      kill()
      await ended
    },
    async stop() {
      if (!this.isRunning) return
      // An Erlang node ignores SIGTERM while it boots, and has nothing to clean up.
      child.kill(file === undefined ? 'SIGTERM' : 'SIGKILL')
      await Promise.race([ended, setTimeout(STOP_TIMEOUT_MS, undefined, { ref: false }).then(kill)])
      await ended
    },
  }
}
