// Holds back the dials of a node's cron job until its sources have responded. The state file is one period old, and no
// agent has received leave notices since. So a dial from that state would bring back a node that has left.
import type { plan } from '../../core/plan/plan.ts'
import type { PlanInput } from '../../core/plan/types.ts'

/** Wraps `plan`. It waits for `waitMs` at most, so that known peers reconnect while a source hangs. */
export function awaitingLookups(makePlan: typeof plan, waitMs: number): typeof plan {
  const responded = new Set<string>()
  let endsAt: number | undefined

  function isPending({ topologies }: PlanInput): boolean {
    const entries = Object.entries(topologies)
    for (const [name, { observations }] of entries) {
      for (const { source } of observations) responded.add(`${name} ${source}`)
    }
    return entries.some(([name, { sources }]) => sources.some((source) => !responded.has(`${name} ${source}`)))
  }

  return (state, input) => {
    endsAt ??= input.now + waitMs
    if (input.isController || input.now >= endsAt || !isPending(input)) return makePlan(state, input)
    const held = Object.entries(input.topologies).map(([name, topology]) => {
      return [name, { ...topology, policy: { ...topology.policy, dialsPerRound: 0 } }] as const
    })
    const made = makePlan(state, { ...input, topologies: Object.fromEntries(held) })
    return { ...made, recheckAt: Math.min(made.recheckAt, endsAt) }
  }
}
