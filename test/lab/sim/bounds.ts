import { confirmOf, graceOf } from '../../../core/model/policy.ts'
import type { AgentView } from './world.ts'

type Rules = Pick<AgentView, 'policy' | 'intervalMs'> & Partial<Pick<AgentView, 'periodMs'>>

// A dial that began before the network recovered may take this long, plus the latency.
const SETUP_MS = 8_000
// A connection outlives the host at its other end by this long at most.
const TICK_MS = 75_000
// A source that throttles is queried again after this long at most.
const POLL_BACKOFF_MS = 30_000
// If a node's own agent disputes its removal, the next attempt comes after this long.
const DISPUTE_MS = 60_000

/** For how long a node is not dialled after it has sent a leave notice: 30 x `maxWait`, which no scenario changes. */
export const LEAVE_NOTICE_MS = 300_000

/** Returns how long the mesh may take to be complete after the last fault of the network: one interval, the longest wait and one dial. */
export function healingMs({ policy, intervalMs }: Rules): number {
  return intervalMs + policy.maxWait + SETUP_MS
}

/**
 * Returns how long the mesh may take to be right after the last fault. First the connections to dead hosts break, and every source is queried
 * again. Then the suspicion lasts for `confirm`, and a removal takes `grace` and another `confirm`.
 */
export function settlingMs(rules: Rules): number {
  const { policy, intervalMs, periodMs = intervalMs } = rules
  const confirmMs = confirmOf(policy, periodMs)
  const doubtMs = Math.max(POLL_BACKOFF_MS, periodMs) + periodMs + TICK_MS + confirmMs
  const removalMs = graceOf(policy, periodMs) + confirmMs + DISPUTE_MS
  return doubtMs + removalMs + 6 * intervalMs + healingMs(rules)
}
