// Tells a new response from a cached copy. A DNS cache repeats one response of the authoritative server for a whole TTL, and several caches
// hold responses of different ages. If each copy counted, one wrong response would be enough to remove a node.
import type { Observation } from '../model/member.ts'
import { confirmOf, graceOf } from '../model/policy.ts'
import { type Missing, type SourceState, update } from './state.ts'
import type { ObserveContext } from './types.ts'

// TTLs are whole seconds, so two copies of one response may seem up to a second apart. The network adds to that.
const TOLERANCE_MS = 2_000
// A TTL of more than a day is a mistake. It would keep a removed node for as long.
const MAX_TTL_MS = 86_400_000

/** How a response relates to the last one that counted. */
export interface ResponseAge {
  /** `copy`: a cache repeats the last response. `older`: the origin made this one before it. */
  readonly kind: 'new' | 'copy' | 'older'
  /** When the origin made the response, in ms since the Unix epoch. */
  readonly statedAt: number
  /** The largest error of `statedAt`. */
  readonly toleranceMs: number
}

/**
 * Estimates when the origin made a response, and updates the source's TTL. If the TTL is 60 s and this response has 20 s left, it is
 * 40 s old.
 */
export function dateResponse(
  source: SourceState,
  { at, holdsMs = 0, members = [] }: Observation,
  context: ObserveContext,
): ResponseAge {
  // An empty response removes nothing, and its TTL can be that of another zone: Docker passes a service without containers on to the host's
  // resolver. If that raised the source's TTL, each later response would look older than this one.
  const maxMs = members.length === 0 ? Math.max(source.hold?.ms ?? 0, source.hold?.beforeMs ?? 0) : MAX_TTL_MS
  const remainingMs = Math.max(0, Math.min(holdsMs, maxMs))
  const ttlMs = updateTtl(source, remainingMs, context)
  const statedAt = Math.min(at, context.input.now) - (ttlMs - remainingMs)
  const newerByMs = statedAt - (source.statedAt ?? -Infinity)
  const toleranceMs = Math.min(TOLERANCE_MS, ttlMs / 2)
  if (newerByMs > toleranceMs) return { kind: 'new', statedAt, toleranceMs }
  return { kind: newerByMs < -toleranceMs ? 'older' : 'copy', statedAt, toleranceMs }
}

/**
 * Returns the source's full TTL: the longest remaining TTL seen in the current time window and the one before. With two windows, a lowered
 * TTL takes effect soon, but a single low value does not.
 */
function updateTtl(source: SourceState, remainingMs: number, { clock, intervalMs, policy }: ObserveContext): number {
  const { ms, beforeMs, sinceClock } = source.hold ?? { ms: 0, beforeMs: 0, sinceClock: clock }
  const oldTtlMs = Math.max(ms, beforeMs)
  // No window ends while a removal is pending: old copies from several caches look like a lowered TTL, and would bring the removal forward.
  const isPending = ({ linked, missedMs }: Missing) => linked && missedMs > 0 && missedMs < confirmOf(policy, oldTtlMs)
  const isWindowOver = clock - sinceClock > oldTtlMs + 2 * intervalMs && !Object.values(source.missing).some(isPending)
  const hold = isWindowOver
    ? { ms: remainingMs, beforeMs: ms, sinceClock: clock }
    : { ms: Math.max(ms, remainingMs), beforeMs, sinceClock }
  const ttlMs = Math.max(hold.ms, hold.beforeMs)
  update(source, { hold: ttlMs > 0 ? hold : undefined })
  return ttlMs
}

/** Reports once that the TTL is so long that a removal takes longer than `grace`. */
export function reportSlowSource(source: SourceState, periodMs: number, context: ObserveContext): void {
  const { policy, intervalMs, emit } = context
  const graceMs = graceOf(policy, periodMs)
  const isSlow = periodMs > intervalMs && graceMs > policy.grace && policy.disconnect !== 'never'
  if (isSlow && !source.slow) {
    const seconds = Math.round(periodMs / 1_000)
    const minutes = Math.round(graceMs / 6_000) / 10
    emit('source_slow', `responses are cached for ${seconds} s, so a removal takes at least ${minutes} min`)
  }
  update(source, { slow: isSlow ? true : undefined })
}
