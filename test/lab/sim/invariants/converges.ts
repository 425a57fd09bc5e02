import type { NodeName } from '../../../../core/model/node-name.ts'
import { settlingMs } from '../bounds.ts'
import { canAct, type Due, hasCookieOf, RECOVERY_MS, watchDeadlines } from '../deadlines.ts'
import { isBeyondLimit } from '../ground-truth.ts'
import type { Invariant } from '../invariant.ts'
import { answers, type Machine } from '../machine.ts'
import { isSteady } from '../steadiness.ts'

/**
 * Looks at the hidden connections at the times that deadlines.ts gives, also during a lasting fault of the network.
 * Looks at the unlisted nodes when all faults are over, and the delays of a removal too.
 */
export const converges: Invariant = {
  name: '(c) After a calm period, each controller is connected to every member that it can reach, and removed nodes are disconnected.',
  watch(world, report, checked) {
    const { scenario, time, agents, machines, platform, network, beam, hidden } = world
    /** For each agent, the nodes that a source has listed to it since it lost its state, or took them for dead. */
    const told = new Map<NodeName, Set<NodeName>>()
    const controllers = () => (scenario.controllers === undefined ? [] : [...agents.values()])

    function checkHiddenLinks({ members }: Due): void {
      if (!isSteady(scenario, time.now(), RECOVERY_MS)) return
      for (const agent of controllers().filter((each) => canAct(each, world))) {
        const { self, machine, plan } = agent
        const open = hidden.nodesOf(machine)
        const reachable = members.filter((each) => !network.canFail(self, each.node) && hasCookieOf(agent, each, world))
        checked.hiddenLinks += reachable.length
        const missing = reachable.find((member) => !open.has(member))
        if (missing !== undefined) report({ message: `${self} is not connected to ${missing.node}`, plan })
      }
    }

    /** The known limits of removals. limits.world.test.ts and controller.world.test.ts show them. */
    function mayStay(node: NodeName): boolean {
      // A response that lists no other node stays suspect forever.
      if (platform.members(0).length < 3) return true
      const deciders = scenario.controllers ?? [node]
      // An agent leaves a node alone that was never listed to it.
      return deciders.some((agent) => !told.get(agent)?.has(node) || isBeyondLimit(agent, world))
    }

    function checkRemoved(machine: Machine): void {
      const { node } = machine
      const member = [...beam.links(node)].find((peer) => platform.entry(peer) !== undefined)
      const peer = member ?? controllers().find((each) => hidden.nodesOf(each.machine).has(machine))?.self
      if (peer !== undefined && mayStay(node)) {
        checked.excusedRemovals++
        return
      }
      checked.removals++
      if (peer === undefined) return
      const plan = agents.get(scenario.controllers?.[0] ?? node)?.plan
      report({ message: `${peer} is connected to ${node}, which is not listed`, plan })
    }

    const deadlines = scenario.controllers === undefined ? {} : watchDeadlines(world, checkHiddenLinks)
    return {
      ...deadlines,
      agentStarted({ self }, remembers) {
        if (remembers !== 'all') told.set(self, new Set())
      },
      planned({ self }, { topologies }, { events }) {
        for (const { members = [] } of topologies.web?.observations ?? []) {
          for (const { node } of members) told.get(self).add(node)
        }
        // Across a netsplit, a delisted node looks like a dead host. Its side brings it back as an unlisted node.
        for (const { type, node } of events) {
          if (type === 'member_forgotten' && network.canFail(self, node)) told.get(self).delete(node)
        }
      },
      everyMinute() {
        deadlines.everyMinute?.()
        // A node leaves when its own agent decides it, so wait for the slowest agent.
        const boundMs = Math.max(0, ...Array.from(agents.values(), settlingMs))
        if (agents.size === 0 || time.now() - world.calmSince() < boundMs) return
        for (const machine of machines.values()) {
          const isUnlisted = platform.entry(machine.node) === undefined && !scenario.controllers?.includes(machine.node)
          if (isUnlisted && answers(machine)) checkRemoved(machine)
        }
      },
    }
  },
}
