// Runs several queues of test files at once, with one report. `node --test` has one queue, in alphabetical order.
// There, a directory of CPU-bound tests overloads the machine, and a directory of tests that wait leaves it idle.
import { PassThrough } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { run } from 'node:test'
import type { TestEvent } from 'node:test/reporters'
import report from './reporter.ts'

/** Test files that start in the given order, each in its own process. */
export interface Queue {
  readonly files: readonly string[]
  readonly concurrency: number
  /** The modules of this directory that each process loads first. */
  readonly imports?: readonly string[]
  /** Further options of Node.js for each process. */
  readonly flags?: readonly string[]
}

const COMMON_IMPORTS = ['compile-cache.js', 'whole-output.ts', 'time-file.ts']

/**
 * Runs one stage after the other, each with all its queues at once. Prints the report, and resolves with whether every
 * test passed. `timeoutMs` applies to each test.
 */
export async function runQueues(stages: readonly Queue[][], timeoutMs: number): Promise<boolean> {
  const events = new PassThrough({ objectMode: true })
  let hasPassed = true

  async function runQueue({ files, concurrency, imports = [], flags = [] }: Queue): Promise<void> {
    const preloads = [...COMMON_IMPORTS, ...imports].map((file) => `--import=${import.meta.resolve(`./${file}`)}`)
    const execArgv = [...flags, ...preloads]
    const waiting = files.values()

    // Each file has its own `run`: with several, Node.js holds back a file's results until all earlier ones have ended.
    async function work(): Promise<void> {
      for (const file of waiting) {
        const results: AsyncIterable<TestEvent> = run({ files: [file], execArgv, forceExit: true, timeout: timeoutMs })
        for await (const event of results) {
          if (event.type === 'test:fail') hasPassed = false
          events.write(event)
        }
      }
    }

    await Promise.all(Array.from({ length: concurrency }, work))
  }

  async function runStages(): Promise<void> {
    for (const queues of stages) await Promise.all(queues.map(runQueue))
  }

  const running = runStages().finally(() => events.end())
  await Promise.all([running, pipeline(report(events), process.stdout, { end: false })])
  return hasPassed
}
