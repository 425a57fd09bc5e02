// Exponential backoff for dials. Each failed dial or lost connection adds 1 to the peer's penalty, and each unit of penalty doubles the delay.
// A successful dial does not reset the penalty. It decays with time instead, so a peer that connects and drops again still backs off.
//
// There are two exceptions. A mass loss of connections adds no penalty (unlinked.ts). A persistent refusal backs off for longer, because each dial adds
// a line to the peer's log: by default about 35 for each dialling node in the first hour, and then 16 an hour.
import { hash32 } from '../common/hash.ts'
import { isPersistent } from '../model/dial-errors.ts'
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

/** Returns the peer's state after its dial has ended or timed out. A dial that left no connection raises the backoff, whatever its result. */
export function finishDial(node: NodeName, before: PeerState, policy: Policy, context: PlanContext): PeerState {
  const { now } = context.input
  // If the clock was set back, a dial must not stay in flight forever, and no delay may exceed the maximum.
  const peer = notAfter(now, ['dialledAt', 'turnAt', 'refusedAt', 'penaltyAt'], { ...before })
  notAfter(now + (peer.refusedAt === undefined ? policy.maxWait : maxRefusalBackoff(policy)), ['retryAt'], peer)
  const outcome = context.outcomes.get(node)
  if (peer.dialledAt === undefined || (outcome === undefined && now - peer.dialledAt < policy.dialTimeout)) return peer
  const { dialledAt: _ended, refusedAt = now, ...rest } = peer
  // The dial succeeded, but the connection was lost before the distribution reported it.
  if (outcome?.ok) return backOff(node, { ...rest, attempt: 0, lost: true }, policy, context)
  return backOff(node, isPersistent(outcome?.code) ? { ...rest, refusedAt } : rest, policy, context)
}

/** The longest backoff for a peer that refuses persistently, for example because of its cookie, in ms: 5 min by default. */
export function maxRefusalBackoff({ maxWait }: Policy): number {
  return 30 * maxWait
}

/** Raises the peer's penalty, and sets the time of its next dial. */
export function backOff(
  node: NodeName,
  peer: PeerState,
  policy: Policy,
  { input: { self, now } }: PlanContext,
): PeerState {
  const penalty = raisedPenalty(decayedPenalty(peer, now, policy.halfLife))
  // The delay is a third of the time since the first refusal: 40 s after 2 min of refusals, and 5 min after an hour.
  const minMs = peer.refusedAt === undefined ? 0 : Math.min(maxRefusalBackoff(policy), (now - peer.refusedAt) / 3)
  const delayMs = backoffDelay(penalty, policy.maxWait, { self, peer: node, attempt: peer.attempt, minMs })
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
 * Returns how long to wait before the next dial, in ms. The delay doubles with each unit of penalty up to `maxWaitMs`, and is at least
 * `minMs`. Jitter then shortens it by up to half. The jitter follows from `self`, `peer` and `attempt`, so that a recorded run can be
 * replayed.
 */
export function backoffDelay(
  penalty: number,
  maxWaitMs: number,
  { self, peer, attempt, minMs = 0 }: { self: NodeName; peer: NodeName; attempt: number; minMs?: number },
): number {
  const full = Math.max(minMs, Math.min(maxWaitMs, maxWaitMs * FIRST_DELAY * (2 ** penalty - 1)))
  return Math.round(full * (1 - hash32(`${self} ${peer} ${attempt}`) / 2 ** 33))
}
