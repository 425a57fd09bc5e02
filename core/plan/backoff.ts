import { hash32 } from '../common/hash.ts'
import type { NodeName } from '../model/node-name.ts'
import type { PeerState } from './state.ts'

// 2^8 first waits are longer than any sensible maxWait. Without a cap, a peer that was down for a day would wait for minutes after its
// return.
const MAX_PENALTY = 8
// A smaller penalty changes the first wait by a few per cent only, so it is dropped.
const NEGLIGIBLE = 0.05
// The first wait as a share of maxWait: 250 ms of 10 s. It is shorter than an interval, and longer than a dial.
const FIRST_WAIT = 1 / 40

/** Returns what is left of a penalty at `now`. It halves every `halfLifeMs`, and becomes 0 once it is negligible. */
export function decayedPenalty(
  { penalty = 0, penaltyAt = 0 }: Pick<PeerState, 'penalty' | 'penaltyAt'>,
  now: number,
  halfLifeMs: number,
): number {
  const left = penalty * 0.5 ** (Math.max(0, now - penaltyAt) / Math.max(1, halfLifeMs))
  return left < NEGLIGIBLE ? 0 : left
}

/** Returns the penalty after one more failed dial or lost connection, rounded for JSON. */
export function raisedPenalty(before: number): number {
  return Math.round(Math.min(MAX_PENALTY, before + 1) * 1_000) / 1_000
}

/**
 * Returns how long to wait before the next dial, in ms. The wait doubles with each unit of penalty up to `maxWaitMs`, and is at least
 * `leastMs`. Jitter then shortens it by up to half. The jitter follows from `self`, `peer` and `attempt`, so that a recorded run can be
 * replayed.
 */
export function dialWait(
  penalty: number,
  maxWaitMs: number,
  { self, peer, attempt, leastMs = 0 }: { self: NodeName; peer: NodeName; attempt: number; leastMs?: number },
): number {
  const full = Math.max(leastMs, Math.min(maxWaitMs, maxWaitMs * FIRST_WAIT * (2 ** penalty - 1)))
  return Math.round(full * (1 - hash32(`${self} ${peer} ${attempt}`) / 2 ** 33))
}
