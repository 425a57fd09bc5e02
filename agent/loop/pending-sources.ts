// After a restart, the plan starts from the responses in the state file. They are good enough to dial nodes. But a node that was leaving may have
// started again since, and new nodes may have replaced the listed ones, so nothing else is concluded from them.
import type { Config } from '../../core/config/config.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { State } from '../../core/plan/state.ts'
import type { Plan } from '../../core/plan/types.ts'

/** The sources that have neither responded nor failed since the agent started. */
export interface PendingSources {
  delete(topology: string, source: string): void
  isEmpty(): boolean
  /** The plan without the disconnects of the nodes that these sources listed in an earlier run. */
  withoutDisconnects(plan: Plan): Plan
}

/** Begins with all sources of the config. */
export function createPendingSources(config: Config): PendingSources {
  let pending = Object.entries(config.topologies).flatMap(([topology, { sources }]) =>
    sources.map(({ id }) => ({ topology, id })),
  )

  function isKnownToPending(state: State, node: NodeName): boolean {
    const sources = pending.flatMap(({ topology, id }) => state.topologies[topology]?.sources[id] ?? [])
    return sources.some(({ listed, missing }) => Object.hasOwn(missing, node) || listed.includes(node))
  }

  return {
    delete(topology, source) {
      pending = pending.filter((each) => each.topology !== topology || each.id !== source)
    },
    isEmpty: () => pending.length === 0,
    withoutDisconnects: (plan) => ({
      ...plan,
      disconnect: plan.disconnect.filter(({ node }) => !isKnownToPending(plan.state, node)),
    }),
  }
}
