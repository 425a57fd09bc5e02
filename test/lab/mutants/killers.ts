import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { HANG_MS } from '../../support/until.ts'
import type { FirstFailure } from './first-failure.ts'

/** How a run of tests ended. A timeout does not count as a failed test: nobody would have seen what is wrong. */
export type Outcome = 'passed' | 'failed' | 'timed out'

// For one test that waits for something that never comes. `soon` and `until` must give up first.
const WAIT_MS = HANG_MS + 60_000

/** Runs one test file in the copy at `directory`, until its first failure. */
export async function runKiller(file: string, directory: string, signal: AbortSignal): Promise<Outcome> {
  // With this variable, the tests would report to the runner of the calling test.
  const { NODE_TEST_CONTEXT: _, ...env } = process.env
  // With --test --test-isolation=none, a file would pass that throws after its first test.
  const flags = [
    '--import=./test/lab/mutants/fail-fast.ts',
    '--test-force-exit',
    '--test-reporter=./test/lab/mutants/first-failure.ts',
  ]
  const child = spawn(process.execPath, [...flags, file], {
    cwd: directory,
    env,
    // fail-fast.ts writes to the last one whenever a test begins.
    stdio: ['ignore', 'pipe', 'ignore', 'pipe'],
    // A group of its own: the first failure leaves behind what the test had started.
    detached: true,
  })
  const stop = () => killGroup(child.pid)
  const limit = setTimeout(stop, WAIT_MS)
  child.stdio[3].on('data', () => limit.refresh())
  const report = text(child.stdout)
  const [code, killedBy] = await once(child, 'exit', { signal }).finally(() => {
    clearTimeout(limit)
    stop()
  })
  if (code === 0) return 'passed'
  // A second test can fail before the process has ended.
  const [first] = (await report).split('\n')
  if (first.startsWith('{')) return (JSON.parse(first) as FirstFailure).isLate ? 'timed out' : 'failed'
  // Otherwise the fault has ended the process, or kept a file from being loaded.
  return killedBy === 'SIGKILL' ? 'timed out' : 'failed'
}

function killGroup(pid: number | undefined): void {
  if (pid === undefined) return
  try {
    process.kill(-pid, 'SIGKILL')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}
