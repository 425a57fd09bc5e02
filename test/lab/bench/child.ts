import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { createInterface } from 'node:readline'

/** A program that a benchmark measures. */
export interface Child {
  readonly pid: number
  /** Ends the program by its pid and waits for its end. */
  end(): Promise<void>
}

/** A server that a benchmark measures, and its URL. */
export interface Serving extends Child {
  readonly url: string
}

interface StartOptions {
  /** The working directory. */
  readonly root: string
  /** The file for stderr. @default stderr is discarded */
  readonly log?: string
}

/** Starts the same Node binary with `args`, like `startProgram`. */
export function startNode(args: readonly string[], options: StartOptions): Child & { process: ChildProcess } {
  return startProgram(process.execPath, args, options)
}

/** Starts a Node program that prints its URL, and waits for that line. */
export async function startServer(args: readonly string[], options: StartOptions): Promise<Serving> {
  const child = startNode(args, options)
  return { ...child, url: await lineOf(child, /http:\/\/127\.0\.0\.1:\d+/) }
}

/** Starts a program with `args`. */
export function startProgram(
  program: string,
  args: readonly string[],
  { root, log }: StartOptions,
): Child & { process: ChildProcess } {
  const stderr = log === undefined ? 'ignore' : openSync(log, 'w')
  const child = spawn(program, args, { cwd: root, stdio: ['ignore', 'pipe', stderr] })
  if (stderr !== 'ignore') closeSync(stderr)
  return {
    process: child,
    pid: child.pid ?? 0,
    async end() {
      // Without a pid the program did not start, and there will be no `exit` event.
      if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return
      const exited = once(child, 'exit')
      child.kill('SIGKILL')
      await exited
    },
  }
}

/** The first match of `pattern` in a line of the child's stdout. Rejects if the child ends first. */
export function lineOf({ process: child }: { process: ChildProcess }, pattern: RegExp): Promise<string> {
  return new Promise((resolve, reject) => {
    if (child.stdout === null) return reject(new Error('expected a child with a stdout'))
    createInterface(child.stdout).on('line', (line) => {
      const [match] = pattern.exec(line) ?? []
      if (match !== undefined) resolve(match)
    })
    child.once('error', reject)
    child.once('exit', (code) => reject(new Error(`${child.spawnargs.join(' ')} ended with ${code}`)))
  })
}

/**
 * The CPU time of all running threads of a process so far, in ms: https://docs.kernel.org/scheduler/sched-stats.html. Linux only.
 * `/proc/PID/stat` counts in steps of 10 ms, which is too coarse for short rounds.
 */
export async function cpuMs(pid: number): Promise<number> {
  const threads = await readdir(`/proc/${pid}/task`)
  const stats = await Promise.all(threads.map((thread) => readFile(`/proc/${pid}/task/${thread}/schedstat`, 'utf8')))
  return stats.reduce((sum, stat) => sum + Number.parseInt(stat, 10) / 1e6, 0)
}
