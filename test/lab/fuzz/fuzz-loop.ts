import { setImmediate as turn } from 'node:timers/promises'
import { random } from '../../support/rounds.ts'
import { startCoverage } from './coverage.ts'
import { createMutator } from './mutate.ts'
import { bytesOf, type Target } from './target.ts'

/** The result of a run of a target. */
export interface Tally {
  readonly inputs: number
  /** The seeds, and the inputs that reached a new block. */
  readonly corpus: number
  readonly blocks: number
}

export interface LoopOptions {
  readonly seed: number
  /** Whether to continue after this number of inputs. */
  readonly goesOn: (inputs: number) => boolean
  /** Called before each input. */
  readonly onInput: (input: Uint8Array) => void
}

// A coverage check after each input would take longer than the inputs themselves.
const BATCH = 128

/**
 * Runs a target with its seeds and with mutations of them until it is told to stop. Inputs that reach new code are mutated further. Throws
 * the error of an input that breaks a rule.
 */
export async function fuzz(target: Target, { seed, goesOn, onInput }: LoopOptions): Promise<Tally> {
  const { words = [], isJson = false } = target
  const next = random(seed)
  const mutate = createMutator({ random: next, words, isJson })
  const corpus = target.seeds.map(bytesOf)
  const coverage = startCoverage()
  const pick = () => corpus[Math.floor(next() * corpus.length)] ?? Buffer.alloc(0)
  let inputs = 0

  async function feed(batch: readonly Uint8Array[]): Promise<void> {
    for (const input of batch) {
      inputs++
      onInput(input)
      await target.run(input)
      // Without this, a target that never waits would block the event loop: no timer would fire, and the targets of WeakRefs would stay in
      // memory.
      await turn()
    }
  }

  /** Keeps the inputs of a batch that reached new code. It searches by halves, because most batches have at most one. */
  async function keepNew(batch: readonly Uint8Array[]): Promise<void> {
    if (batch.length === 1) corpus.push(...batch)
    if (batch.length <= 1) return
    const middle = batch.length >> 1
    for (const half of [batch.slice(0, middle), batch.slice(middle)]) {
      await feed(half)
      if (coverage.isNew()) await keepNew(half)
    }
  }

  await feed(corpus)
  let blocks = coverage.keep()
  while (goesOn(inputs)) {
    const batch = Array.from({ length: BATCH }, () => mutate(pick(), pick()))
    await feed(batch)
    if (!coverage.isNew()) continue
    // The search feeds a batch up to seven more times, which only later batches gain from.
    if (goesOn(inputs)) await keepNew(batch)
    blocks = coverage.keep()
  }
  coverage.close()
  return { inputs, corpus: corpus.length, blocks }
}
