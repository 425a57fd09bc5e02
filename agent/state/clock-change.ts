import type { AgentState, Turn } from './state.ts'

/**
 * Moves the retries of disconnects and of a leave back with the clock. Otherwise a node that should be out would stay
 * connected until the clock has caught up.
 */
export function followClock(state: AgentState, { now }: Turn): void {
  const setBackMs = state.steppedAt - now
  state.steppedAt = now
  if (setBackMs <= 0) return
  const { disconnects, leave } = state
  for (const [node, result] of disconnects.results) {
    disconnects.results.set(node, { ...result, retryAt: result.retryAt - setBackMs })
  }
  if ('retryAt' in leave.removal) leave.removal = { ...leave.removal, retryAt: leave.removal.retryAt - setBackMs }
}
