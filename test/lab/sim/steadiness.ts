import type { Scenario } from './scenario.ts'

// These faults change what passes from moment to moment.
const UNSTEADY = new Set(['flapping', 'loss', 'slow'])

/** Whether no step has begun or ended within the last `ms`, other than those that `isIgnored`. A fault may be in force. */
export function isSteady({ steps }: Scenario, now: number, ms: number, isIgnored = (_step) => false): boolean {
  const isRecent = (at: number) => at <= now && now - at < ms
  return steps.every((step) => {
    if (isIgnored(step)) return true
    const endsAt = step.at + (step.forMs ?? step.drainMs ?? 0)
    const isInForce = step.at <= now && now < endsAt
    return !isRecent(step.at) && !isRecent(endsAt) && !(isInForce && UNSTEADY.has(step.fault?.kind))
  })
}
