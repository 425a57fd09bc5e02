import { LEAVE_NOTICE_MS } from '../bounds.ts'
import type { Invariant } from '../invariant.ts'
import { checkEachPlan } from './each-plan.ts'

/** Checks each planned dial: a source must list the node, and it must neither be leaving nor removed. It must not have sent a leave notice. */
export const noRedial: Invariant = {
  name: '(f) A removed node is not dialled.',
  watch(world, report) {
    return checkEachPlan((record, { self }, { now, farewells = {} }, plan) => {
      if (plan.leave && plan.connect.length > 0) report({ message: `${self} leaves, and dials`, plan })
      for (const { node } of plan.connect) {
        const sources = record.sourcesOf(node)
        if (node === self) report({ message: `${self} dials itself`, plan })
        else if (sources.length === 0) report({ message: `${self} dials ${node}, which no source names`, plan })
        else if (record.removed.has(node)) report({ message: `${self} dials ${node}, which it removed`, plan })
        else if (sources.every(({ leaving }) => leaving.has(node)) && !record.restarted.has(node))
          report({ message: `${self} dials ${node}, which is leaving`, plan })
        else if (
          (farewells[node] ?? Infinity) < Math.min(LEAVE_NOTICE_MS, now - (record.relistedAt.get(node) ?? -Infinity))
        )
          report({ message: `${self} dials ${node}, which said that it leaves`, plan })
      }
    })(world)
  },
}
