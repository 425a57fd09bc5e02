// Exponential backoff for dials. Each failed dial or lost connection adds 1 to the peer's penalty, and each unit of penalty doubles the delay.
// A successful dial does not reset the penalty. It decays with time instead, so a peer that connects and drops again still backs off.
//
// A mass loss of connections adds no penalty (unlinked.ts). The error of a dial does not matter: `maxWait` bounds every
// delay, because nothing announces a repair. A peer with a wrong cookie logs each dial, by default about 8 a minute for
// each dialling node. libcluster's polling causes 12.
import { hash32 } from '../common/hash.ts'
import type { NodeName } from '../model/node-name.ts'
import type { Policy } from '../model/policy.ts'
import { notAfter, type PeerState } from './state.ts'
import type { PlanContext } from './types.ts'

// 2^8 first delays are longer than any sensible maxWait. Without a cap, a peer that was down for a day would wait for minutes after its
// return.
const MAX_PENALTY = 8
// A smaller penalty changes the first delay by a few per cent only, so it is dropped.
const NEGLIGIBLE = 0.05
// The first delay as a share of maxWait: 250 ms of 10 s. It is shorter than an interval, and longer than a dial.
const FIRST_DELAY = 1 / 40
// The share of maxWait that is left as the longest delay, however long the dial itself took.
const DELAY_AFTER_SLOW_DIAL = 1 / 4

/** Returns the peer's state after its dial has ended or timed out. A dial that left no connection raises the backoff, whatever its result. */
export function finishDial(node: NodeName, before: PeerState, policy: Policy, context: PlanContext): PeerState {
  const { now } = context.input
  const { refusedAt: _obsolete, ...peer } = before
  // If the clock was set back, a dial must not stay in flight forever, and no delay may exceed the maximum.
  notAfter(now, ['dialledAt', 'turnAt', 'penaltyAt'], peer)
  notAfter(now + policy.maxWait, ['retryAt'], peer)
  const outcome = context.outcomes.get(node)
  const { dialledAt, ...rest } = peer
  if (dialledAt === undefined || (outcome === undefined && now - dialledAt < policy.dialTimeout)) return peer
  // The dial succeeded, but the connection was lost before the distribution reported it.
  if (outcome?.ok) return backOff(node, { ...rest, attempt: 0, lost: true }, policy, context)
  // A dial that hangs can miss a repair just after its start, so its duration counts toward maxWait.
  // Under cron, this plan comes long after the dial has ended, and the backoff may be over already.
  const endedAt = Math.min(now, dialledAt + policy.dialTimeout)
  const latestAt = Math.max(dialledAt + policy.maxWait, endedAt + policy.maxWait * DELAY_AFTER_SLOW_DIAL)
  return backOff(node, rest, policy, context, Math.max(0, latestAt - now))
}

/** Raises the peer's penalty, and sets the time of its next dial, which is at most `limitMs` away. */
export function backOff(
  node: NodeName,
  peer: PeerState,
  policy: Policy,
  { input: { self, now } }: PlanContext,
  limitMs = policy.maxWait,
): PeerState {
  const penalty = raisedPenalty(decayedPenalty(peer, now, policy.halfLife))
  const delayMs = backoffDelay(penalty, policy.maxWait, { self, peer: node, attempt: peer.attempt, limitMs })
  return { ...peer, penalty, penaltyAt: now, retryAt: now + delayMs }
}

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
 * Returns how long to wait before the next dial, in ms. The delay doubles with each unit of penalty, up to `limitMs`.
 * Jitter then shortens it by up to half. The jitter follows from `self`, `peer` and `attempt`, so that a recorded run
 * can be replayed.
 */
export function backoffDelay(
  penalty: number,
  maxWaitMs: number,
  { self, peer, attempt, limitMs = maxWaitMs }: { self: NodeName; peer: NodeName; attempt: number; limitMs?: number },
): number {
  const full = Math.min(limitMs, maxWaitMs * FIRST_DELAY * (2 ** penalty - 1))
  return Math.round(full * (1 - hash32(`${self} ${peer} ${attempt}`) / 2 ** 33))
}
