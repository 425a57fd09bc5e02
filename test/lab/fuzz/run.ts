import { Worker } from 'node:worker_threads'
import { inspect } from 'node:util'
import { HANG_MS } from '../../support/until.ts'
import type { Tally } from './fuzz-loop.ts'

/** An input that broke a rule of the target. */
export interface Finding {
  readonly error: string
  readonly input: Uint8Array
}

/** The result of a target. */
export type Report = (Tally & { readonly seconds: number }) | Finding

/** The parameters of a thread. */
export interface Order {
  readonly name: string
  readonly seed: number
  /** The duration, if no number of inputs is given. */
  readonly seconds: number
  readonly inputs: number | undefined
  /** The thread writes each input here before it runs it: the number of inputs, the length, the bytes. */
  readonly shared: SharedArrayBuffer
}

const SHARED_BYTES = 1024 * 1024
// The limit for one input, in CPU time of its thread, so that a busy machine does not count. Most take microseconds.
const MAX_CPU_MS = 20_000
const WATCH_MS = 1_000
// The memory limit of a target. All of them handle little data, so more means a leak, or one input that needs far too much.
const MAX_HEAP_MB = 512

/** Runs one target in a thread. A hang, too much memory and an uncaught error are findings too. */
export async function runTarget(
  name: string,
  { seed, seconds = 0, inputs }: { seed: number; seconds?: number; inputs?: number | undefined },
): Promise<Report> {
  const shared = new SharedArrayBuffer(SHARED_BYTES)
  const order: Order = { name, seed, seconds, inputs, shared }
  const worker = new Worker(new URL('worker.ts', import.meta.url), {
    workerData: order,
    resourceLimits: { maxOldGenerationSizeMb: MAX_HEAP_MB },
  })
  const { promise, resolve } = Promise.withResolvers<Report>()
  const head = new Int32Array(shared, 0, 2)
  const lastInput = () => Uint8Array.from(new Uint8Array(shared, head.byteLength, Atomics.load(head, 1)))
  const found = (error: string) => resolve({ error, input: lastInput() })
  let start = { fed: 0, at: 0, cpuMs: 0 }

  async function checkProgress(): Promise<void> {
    const { user, system } = await worker.cpuUsage()
    const now = { fed: Atomics.load(head, 0), at: performance.now(), cpuMs: (user + system) / 1_000 }
    if (now.fed !== start.fed || now.fed === 0) start = now
    if (now.cpuMs - start.cpuMs > MAX_CPU_MS) found(`one input took more than ${MAX_CPU_MS} ms of CPU time`)
    if (now.at - start.at > HANG_MS) found(`one input took more than ${HANG_MS} ms`)
  }

  // A thread that has ended has no CPU time, and its own event has the result.
  const watch = setInterval(() => void checkProgress().catch(() => undefined), WATCH_MS)
  worker.on('message', resolve)
  worker.on('error', (error) => found(inspect(error)))
  worker.on('exit', () => found('the thread ended before its time'))
  try {
    return await promise
  } finally {
    clearInterval(watch)
    await worker.terminate()
  }
}
