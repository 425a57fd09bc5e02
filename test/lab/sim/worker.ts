import { parentPort } from 'node:worker_threads'
import { runSeed, type SeedOptions } from './seed-run.ts'

/** One seed for a worker thread. */
export interface Job extends SeedOptions {
  readonly seed: number
}

// An agent aborts many signals, each with an error. Without stack traces a run takes a sixth less time.
Error.stackTraceLimit = 0

parentPort?.on('message', (job: Job) => void runJob(job))

async function runJob({ seed, ...options }: Job): Promise<void> {
  const done = await runSeed(seed, options)
  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- that is for windows
  parentPort?.postMessage(done)
}
