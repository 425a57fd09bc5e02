import { spawn } from 'node:child_process'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { HANG_MS } from '../../support/until.ts'
import type { FirstFailure } from './first-failure.ts'

/** A test file that runs until its first failure. */
export interface Killer {
  /** Relative to the root of the copy. */
  readonly file: string
  /** Several times the CPU time that the file needs without a fault. */
  readonly cpuSeconds: number
}

/** The compiler finds a fault too. It needs several seconds of CPU time, so it comes after the tests. */
export const COMPILER: Killer = { file: 'tsc', cpuSeconds: 300 }

/** How a run of tests ended. A run that does not end is no failed test: nobody would have seen what is wrong. */
export type Outcome =
  | { readonly kind: 'passed'; readonly cpuSeconds: number }
  | { readonly kind: 'failed' | 'timeout'; readonly file: string; readonly test: string }

// For one test that waits for something that never comes. `soon` and `until` must give up first, because they say what is missing.
const WAIT_MS = HANG_MS + 60_000

/** The tests in simulated meshes. They judge a fault of the core that no other test has found. */
export const SIMULATOR: readonly Killer[] = [
  'test/lab/exhaustive.world.test.ts',
  'test/lab/sim/findings.world.test.ts',
  'test/lab/mutants/seeds.ts',
  'test/lab/sim/failures.world.test.ts',
  'test/lab/sim/limits.world.test.ts',
].map((file) => ({ file, cpuSeconds: 600 }))

/**
 * Runs the tests of one file in the copy at `directory` until the first failure. The limit counts CPU time, so an endless loop is one on a busy
 * machine too, and only that.
 */
export async function runKiller(
  { file, cpuSeconds }: Killer,
  { directory, signal, env = process.env }: { directory: string; signal: AbortSignal; env?: NodeJS.ProcessEnv },
): Promise<Outcome> {
  // With --test --test-isolation=none, a file would pass that throws after its first test.
  const flags = ['--import=./test/lab/mutants/fail-fast.ts', '--test-force-exit']
  const tests = [process.execPath, ...flags, '--test-reporter=./test/lab/mutants/first-failure.ts', file]
  const command = file === COMPILER.file ? ['node_modules/.bin/tsc'] : tests
  const child = spawn('sh', ['-c', 'ulimit -t "$0" && exec "$@"', String(cpuSeconds), ...command], {
    cwd: directory,
    env,
    // The last one is for the names of the tests that begin.
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    // A group of its own: the first failure leaves behind what the test had started.
    detached: true,
  })
  const { promise: ended, resolve, reject } = Promise.withResolvers<NodeJS.Signals | number | null>()
  child.once('error', reject).once('exit', (code, by) => resolve(by ?? code))
  const stop = () => killGroup(child.pid)
  signal.addEventListener('abort', stop)
  void ended.then(stop, stop)
  const limit = setTimeout(stop, WAIT_MS)
  async function begunTests(): Promise<string> {
    let names = ''
    for await (const chunk of child.stdio[3] as Readable) {
      names += String(chunk)
      limit.refresh()
    }
    return names
  }
  try {
    const [end, failure, stderrText, begun] = await Promise.all([
      ended,
      text(child.stdout as Readable),
      text(child.stderr as Readable),
      begunTests(),
    ])
    signal.throwIfAborted()
    const lines = begun.trimEnd().split('\n')
    if (end === 0) return { kind: 'passed', cpuSeconds: Number(lines.at(-1)) }
    if (failure.startsWith('{')) {
      // A second test can fail before the process has ended.
      const { test, isLate } = JSON.parse(failure.split('\n')[0] ?? '') as FirstFailure
      return { kind: isLate ? 'timeout' : 'failed', file, test }
    }
    if (end === 'SIGKILL' || end === 'SIGXCPU') return { kind: 'timeout', file, test: lines.at(-1) || file }
    // A fault can end the process, or keep a file from being loaded.
    const [reason = ''] = /^.*error.*$/im.exec(failure + stderrText) ?? []
    return { kind: 'failed', file, test: `exit ${end}: ${reason}` }
  } finally {
    clearTimeout(limit)
    signal.removeEventListener('abort', stop)
  }
}

function killGroup(pid: number | undefined): void {
  if (pid === undefined) return
  try {
    process.kill(-pid, 'SIGKILL')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}
