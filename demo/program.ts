// Runs one child process of the demo and parses its log.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'

/** A process that the demo has started. */
export interface Program {
  readonly pid: number | undefined
  readonly isRunning: boolean
  /** How the process ended, in words for a person: the signal, or the exit code with the last line of its log. */
  readonly end: string
  /** Kills the process by SIGKILL, as in a crash. */
  kill(): Promise<void>
  /** Stops the process by SIGTERM. Kills it if it still runs after 5 s. */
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
  const ended = once(child, 'exit')
  let lastLine = 'no log output'
  createInterface({ input: child.stderr }).on('line', (line) => {
    const entry = parseLog(line)
    lastLine = typeof entry?.['msg'] === 'string' ? entry['msg'] : line
    if (entry !== undefined) onLog?.(entry)
  })
  const kill = () => child.kill('SIGKILL')
  process.once('exit', kill)
  child.once('exit', () => process.off('exit', kill))

  return {
    pid: child.pid,
    get isRunning() {
      return child.exitCode === null && child.signalCode === null
    },
    get end() {
      return child.signalCode ?? `exit code ${child.exitCode}, ${lastLine}`
    },
    async kill() {
      kill()
      await ended
    },
    async stop() {
      if (!this.isRunning) return
      child.kill('SIGTERM')
      await Promise.race([ended, setTimeout(STOP_TIMEOUT_MS, undefined, { ref: false }).then(kill)])
      await ended
    },
  }
}

/** Undefined if the line is not JSON: config errors and crashes are printed as text, and a kill may truncate a line. */
function parseLog(line: string): Record<string, unknown> | undefined {
  try {
    return JSON.parse(line)
  } catch {
    return undefined
  }
}
