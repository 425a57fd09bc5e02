import type { Member } from '../../../core/model/member.ts'
import type { NodeName } from '../../../core/model/node-name.ts'

/** The platform, for example an orchestrator. It knows the true members, and all sources read its list. */
export interface Platform {
  list(node: NodeName, id: string): void
  /** Marks a node that will stop soon. */
  markLeaving(node: NodeName): void
  unlist(node: NodeName): void
  /** Returns the list as it was `ageMs` ago. */
  members(ageMs: number): readonly Member[]
  entry(node: NodeName): Member | undefined
  /** Since when the node's current process is listed as up. Infinity if it is not. */
  upSince(node: NodeName): number
  /** When the list last changed. */
  changedAt(): number
}

// No source lags by more than this.
const REMEMBERED_MS = 3_600_000

/** Creates a platform that lists no node. */
export function createPlatform(now: () => number): Platform {
  const entries = new Map<NodeName, Member>()
  const listedAt = new Map<NodeName, number>()
  const past: { at: number; members: readonly Member[] }[] = [{ at: -Infinity, members: [] }]

  function record(): void {
    const members = [...entries.values()].sort((a, b) => (a.node < b.node ? -1 : 1))
    past.push({ at: now(), members })
    while ((past[1]?.at ?? Infinity) < now() - REMEMBERED_MS) past.shift()
  }

  return {
    list(node, id) {
      listedAt.set(node, now())
      entries.set(node, { node, status: 'up', id })
      record()
    },
    markLeaving(node) {
      const entry = entries.get(node)
      if (entry === undefined) return
      entries.set(node, { ...entry, status: 'leaving' })
      record()
    },
    unlist(node) {
      if (entries.delete(node)) record()
    },
    members(ageMs) {
      return past.findLast(({ at }) => at <= now() - ageMs)?.members ?? []
    },
    entry: (node) => entries.get(node),
    upSince: (node) => (entries.get(node)?.status === 'up' ? listedAt.get(node) : Infinity),
    changedAt: () => past.at(-1)?.at ?? 0,
  }
}
