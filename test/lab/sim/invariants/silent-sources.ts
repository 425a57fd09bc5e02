import type { Invariant } from '../invariant.ts'
import type { SourceRecord } from '../agent-record.ts'
import { checkEachPlan } from './each-plan.ts'

/** Checks each removal: all sources that ever listed the node must have given complete responses that are not suspect. */
export const silentSources: Invariant = {
  name: '(b) Failed, partial and suspect responses disconnect no node.',
  watch(world, report) {
    return checkEachPlan((record, { self, policy }, { leaving }, plan) => {
      for (const { type, node } of plan.events) {
        if (type !== 'member_absent' || node === undefined) continue
        for (const [id, source] of record.sources) {
          if (!source.left.has(node) && !source.listed.has(node)) continue
          const doubt = doubtOf(source, self, world.time.now() - policy.confirm)
          if (doubt === undefined) continue
          report({ message: `${self} removes ${node} though ${id} ${doubt}`, plan })
        }
      }
      const removals = plan.disconnect.flatMap(({ node, reason }) => (reason === 'leaving' ? [node] : []))
      if (plan.leave && !leaving && !record.removed.has(self)) removals.push(self)
      for (const node of removals) {
        const reporters = record.sourcesOf(node).filter(({ leaving }) => leaving.has(node))
        const areSilent = reporters.length > 0 && reporters.every(({ outcome }) => outcome === 'failed')
        if (areSilent)
          report({ message: `${self} removes ${node}, but the source that reported it leaving fails`, plan })
      }
    })(world)
  },
}

function doubtOf({ outcome, listed, returned }: SourceRecord, self: string, since: number): string | undefined {
  if (outcome !== 'complete') return `gave ${outcome}`
  if (![...listed].some((node) => node !== self)) return 'lists no other node'
  const back = [...returned].filter(([, at]) => at > since)
  return back.length > 1 ? `brought back ${back.map(([node]) => node).join(', ')} lately` : undefined
}
