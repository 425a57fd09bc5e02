import { hash32 } from '../../../core/common/hash.ts'
import { random } from '../../support/rounds.ts'

/**
 * Returns a generator of random numbers from 0 to below 1, with a sequence of its own for each purpose. So a scenario with one step less is
 * the same in everything else, and can be shrunk.
 */
export function randomFor(seed: number, ...purpose: readonly (string | number)[]): () => number {
  return random(hash32(`${seed} ${purpose.join(' ')}`))
}

/** Returns one of the entries. */
export function pick<Entry>(entries: readonly Entry[], next: () => number): Entry {
  const entry = entries[Math.floor(next() * entries.length)]
  if (entry === undefined) throw new RangeError('expected something to pick from, got nothing')
  return entry
}

/** Returns a number from `low` up to `high`. */
export function between(low: number, high: number, next: () => number): number {
  return low + (high - low) * next()
}
