// After a restart, the plan starts from the responses in the state file. They are good enough to dial nodes. But a node that was leaving may have
// started again since, and new nodes may have replaced the listed ones, so nothing else is concluded from them.
//
// The same holds for a late response: one that waited in the inbox while the connections could not be listed. Its source made no lookup meanwhile.
import type { Config } from '../../core/config/config.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { State } from '../../core/plan/state.ts'
import type { Plan } from '../../core/plan/types.ts'

/** The sources that have neither responded nor failed since the agent started. */
export interface PendingSources {
  /** Notes an observation that a plan has seen. `lateAt` is the time of that plan, if the observation was late. */
  note(topology: string, source: string, lateAt: number | undefined): void
  isEmpty(): boolean
  /** Whether a source's last observation was late, and a newer one may be about to come. */
  isAnyLate(now: number): boolean
  /** The plan without the disconnects of the nodes that a pending or late source knows. */
  withoutDisconnects(plan: Plan): Plan
}

// A lookup ends within this time.
const LOOKUP_MS = 30_000

/** Begins with all sources of the config. */
export function createPendingSources(config: Config): PendingSources {
  let pending = Object.entries(config.topologies).flatMap(([topology, { sources }]) =>
    sources.map(({ id }) => ({ topology, id })),
  )

  let late: { topology: string; id: string; at: number }[] = []

  /** A source that is watched sends nothing while nothing changes, so the wait must end by itself. The clock may have been set back. */
  const lateAt = (now: number) =>
    late.filter(({ topology, at }) => Math.abs(now - at) < (config.topologies[topology]?.intervalMs ?? 0) + LOOKUP_MS)

  function isKnownToPending(state: State, node: NodeName): boolean {
    const sources = [...pending, ...lateAt(state.at)].flatMap(
      ({ topology, id }) => state.topologies[topology]?.sources[id] ?? [],
    )
    return sources.some(({ listed, missing }) => Object.hasOwn(missing, node) || listed.includes(node))
  }

  return {
    note(topology, id, at) {
      const isOther = (each: { topology: string; id: string }) => each.topology !== topology || each.id !== id
      pending = pending.filter(isOther)
      late = [...late.filter(isOther), ...(at === undefined ? [] : [{ topology, id, at }])]
    },
    isAnyLate: (now) => lateAt(now).length > 0,
    isEmpty: () => pending.length === 0,
    withoutDisconnects: (plan) => ({
      ...plan,
      disconnect: plan.disconnect.filter(({ node }) => !isKnownToPending(plan.state, node)),
    }),
  }
}
