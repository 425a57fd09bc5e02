import type { NodeName } from '../../../../core/model/node-name.ts'
import { settlingMs } from '../bounds.ts'
import type { Invariant } from '../invariant.ts'
import { answers, areInOneGroup } from '../machine.ts'
import { isBeyondLimit, servedBy } from '../ground-truth.ts'
import type { World } from '../world.ts'

/** After the last fault, and the time that the rules allow, compares the connections with the list of the platform. */
export const converges: Invariant = {
  name: '(c) When the faults stop, the right nodes are connected.',
  watch(world, report) {
    // An agent that has forgotten a node has no reason to disconnect it. This is a known limit, and test/lab/sim/scenarios/limits.ts shows it.
    const memoryLostAt = new Map<NodeName, number>()
    return {
      agentStarted({ self }, remembers) {
        if (remembers !== 'all') memoryLostAt.set(self, world.time.now())
      },
      everyMinute() {
        const agents = [...world.agents.values()]
        // A node leaves when its own agent decides it, so wait for the slowest agent.
        const boundMs = agents.reduce((longest, agent) => Math.max(longest, settlingMs(agent)), 0)
        if (world.time.now() - world.calmSince() < boundMs) return
        for (const { self: agent, plan } of agents) {
          const isLimited = isBeyondLimit(agent, world)
          for (const self of servedBy(agent, world)) {
            const extra = isLimited ? undefined : extraLinkOf(self, world, memoryLostAt)
            const message = missingLinkOf(self, world) ?? extra
            if (message !== undefined) report({ message, ...(plan && { plan }) })
          }
        }
      },
    }
  },
}

function missingLinkOf(self: NodeName, { platform, machines, beam, agents, scenario }: World): string | undefined {
  if (platform.entry(self) === undefined || !answers(machines.get(self)) || agents.get(self)?.leaving) return undefined
  const links = beam.links(self)
  const missing = platform.members(0).find(({ node }) => {
    const isExpected = node !== self && answers(machines.get(node)) && !agents.get(node)?.leaving
    return isExpected && !links.has(node) && areInOneGroup(machines.get(self), machines.get(node), scenario.isSplit)
  })
  return missing && `${self} has no link to ${missing.node}, which is listed and runs`
}

function extraLinkOf(self: NodeName, world: World, memoryLostAt: ReadonlyMap<NodeName, number>): string | undefined {
  const { platform, beam, agents, scenario } = world
  // A response that lists no other node stays suspect forever.
  if (platform.entry(self) === undefined || platform.members(0).length < 3) return undefined
  const extra = [...beam.links(self)].find((node) => {
    const deciders = scenario.controllers ?? (agents.has(node) ? [node] : [])
    const isForgotten = deciders.some((agent) => memoryLostAt.has(agent) && !remembers(agent, node, world))
    return platform.entry(node) === undefined && deciders.length > 0 && !isForgotten
  })
  return extra && `${self} has a link to ${extra}, which is not listed`
}

/** Whether an agent knows of a source that has listed the node. */
function remembers(agent: NodeName, node: NodeName, { agents }: World): boolean {
  const { sources = {} } = agents.get(agent)?.plan?.state.topologies.web ?? {}
  return Object.values(sources).some(({ listed, missing }) => listed.includes(node) || node in missing)
}
