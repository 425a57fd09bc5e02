// Collects why the connections of one node have ended, until the agent's next report takes the reasons.
import { SHORT_ATOM } from '../../../core/health/report.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { isAtom, type Term } from '../../../beam/etf/term.ts'
import type { Drop } from '../../state/drops.ts'

/** The connections that have ended since the last `take`. */
export interface DropLog {
  noteUp(node: NodeName): void
  noteDown(node: NodeName, reason: string): void
  /** Removes and returns the drops that a list of connections reflects. A later one stays for the next list. */
  take(connected: readonly NodeName[]): ReadonlyMap<NodeName, Drop>
}

/** Creates an empty log. */
export function createDropLog(): DropLog {
  const entries = new Map<NodeName, { readonly reason: string; isUp: boolean }>()
  return {
    noteUp(node) {
      const entry = entries.get(node)
      if (entry !== undefined) entry.isUp = true
    },
    noteDown(node, reason) {
      // Failed attempts to connect again may follow the loss, so the first reason counts.
      entries.set(node, { reason: entries.get(node)?.reason ?? reason, isUp: false })
    },
    take(connected) {
      const due = [...entries].filter(([node, { isUp }]) => isUp || !connected.includes(node))
      for (const [node] of due) entries.delete(node)
      return new Map(due.map(([node, { reason }]) => [node, { reason }]))
    },
  }
}

/** Reads a `nodedown_reason`. It can be any term, and becomes a label of a metric, so only a short atom is kept. */
export function readReason(term: Term | undefined): string {
  return isAtom(term) && SHORT_ATOM.test(term.name) ? term.name : 'other'
}
