import type { NodeName } from '../../../core/model/node-name.ts'
import { LEAVE_NOTICE_MS } from './bounds.ts'
import { hasCookieOf } from './deadlines.ts'
import { answers, areInOneGroup } from './machine.ts'
import { freeSince } from './operator.ts'
import type { AgentView, Monitor, World } from './world.ts'

/** Finds connections that should exist by now, from the state of each agent and from the network. */
export interface MissingLinks extends Monitor {
  /** The pairs of nodes without a connection, although an agent wants it and it was possible for `ms`. */
  missingFor(ms: number): [NodeName, NodeName][]
}

/** Starts to watch a world. */
export function watchMissingLinks(world: World): MissingLinks {
  const { time, agents, machines, beam, intents, scenario } = world
  const lostAt = new Map<string, number>()

  /** The nodes that the agent wants to connect to, from the state in its plan: listed, not leaving and not removed. */
  function wanted({ self, plan, apart }: AgentView): NodeName[] {
    if (plan === undefined || (plan.leave && !apart)) return []
    const { sources = {}, removed = [] } = plan.state.topologies.web ?? {}
    const listed = new Set(Object.values(sources).flatMap(({ listed }) => listed))
    const leaving = new Set(Object.values(sources).flatMap(({ leavingClocks }) => Object.keys(leavingClocks)))
    if (leaving.has(self)) return []
    return [...listed].filter((node) => node !== self && !leaving.has(node) && !removed.includes(node))
  }

  function isReady(node: NodeName, since: number): boolean {
    const machine = machines.get(node)
    return (
      machine !== undefined &&
      answers(machine) &&
      world.cookieFiles.correctedAt(node) <= since &&
      Math.max(machine.startedAt, machine.resumedAt, freeSince(agents.get(node))) <= since
    )
  }

  return {
    linkChanged(a, b, up) {
      if (up) return
      lostAt.set(`${a} ${b}`, time.now())
      lostAt.set(`${b} ${a}`, time.now())
    },

    missingFor(ms) {
      const since = time.now() - ms
      if (world.networkWellSince() > since) return []
      return [...agents.values()].flatMap((agent): [NodeName, NodeName][] => {
        if (agent.startedAt > since || !isReady(agent.self, since)) return []
        const farewells = intents.heardBy(agent.self)
        const peers = wanted(agent).filter((node) => {
          // A peer that leaves the mesh closes the connection after each dial. If it comes back and knows nobody, as while its source fails, it is
          // dialled when its leave notice is over.
          const { plan, apart = false } = agents.get(node) ?? {}
          const isLeaving = !apart && (plan?.leave === true || (farewells[node] ?? Infinity) < LEAVE_NOTICE_MS + ms)
          const staysOut = scenario.controllers !== undefined && machines.get(node)?.isStopping === true
          if (!isReady(node, since) || isLeaving || staysOut) return false
          return agent.host === undefined || hasCookieOf(agent, machines.get(node), world)
        })
        return (scenario.controllers === undefined ? [agent.self] : peers).flatMap((self) =>
          peers.flatMap((node): [NodeName, NodeName][] => {
            const isMissing =
              node !== self &&
              !beam.links(self).has(node) &&
              areInOneGroup(machines.get(self), machines.get(node), scenario.isSplit)
            return isMissing && (lostAt.get(`${self} ${node}`) ?? 0) <= since ? [[self, node]] : []
          }),
        )
      })
    },
  }
}
