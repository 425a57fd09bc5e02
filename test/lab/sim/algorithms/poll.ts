import type { NodeName } from '../../../../core/model/node-name.ts'
import type { Observation } from '../../../../core/model/member.ts'
import type { Plan, PlanInput } from '../../../../core/plan/types.ts'
import { emptyState } from '../../../../core/plan/state.ts'
import type { Decide } from '../environment.ts'

/** What a library does after one response. */
export interface Orders {
  readonly connect: readonly NodeName[]
  readonly disconnect: readonly NodeName[]
}

/**
 * Makes a decision function for a library that polls: it calls `decide` once for each response, with the response and the connections. There is no
 * wait between dials, no reason and no event.
 */
export function decidePerAnswer(
  decide: (observation: Observation, links: ReadonlySet<NodeName>, input: PlanInput) => Orders,
): Decide {
  return (_state, input) => {
    const { self, now, links, topologies } = input
    const { observations = [] } = topologies.web ?? {}
    const linked = new Set(links)
    const orders = observations.map((observation) => decide(observation, linked, input))
    const connect = new Set(
      orders.flatMap(({ connect }) => connect).filter((node) => node !== self && !linked.has(node)),
    )
    const disconnect = orders.flatMap(({ disconnect }) => disconnect).filter((node) => linked.has(node))
    const plan: Plan = {
      connect: [...connect].map((node) => ({ node, attempt: 1, reason: 'new' })),
      disconnect: disconnect.map((node) => ({ node, reason: 'absent' })),
      hold: [],
      leave: false,
      topologies: {},
      events: [],
      state: emptyState(self, now),
      recheckAt: Infinity,
    }
    return plan
  }
}

/** Returns the names in a response; none if it failed. */
export function namesOf(observation: Observation): NodeName[] {
  return (observation.members ?? []).map(({ node }) => node)
}
