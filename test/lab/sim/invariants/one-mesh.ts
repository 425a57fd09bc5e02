import type { NodeName } from '../../../../core/model/node-name.ts'
import { healingMs } from '../bounds.ts'
import { watchMissingLinks } from '../missing-links.ts'
import type { Invariant } from '../invariant.ts'
import type { World } from '../world.ts'

/**
 * Every minute and after each fault of the network, looks for two nodes that are in different meshes though one knows
 * the other and can reach it. Unlike (e), it holds while a source fails, so it must ask the agents what they know.
 */
export const oneMesh: Invariant = {
  name: '(h) The cluster is not split where it could be whole.',
  watch(world, report) {
    const links = watchMissingLinks(world)

    function check(): void {
      const [agent] = world.agents.values()
      const lacking = agent === undefined ? [] : links.missingFor(healingMs(agent))
      if (lacking.length === 0) return
      const component = components(world)
      const apart = lacking.find(([a, b]) => component.get(a) !== component.get(b) && !isDialling(world, a, b))
      if (apart === undefined) return
      const [self, node] = apart
      const plan = world.agents.get(self)?.plan
      report({ message: `${self} and ${node} are in two meshes, and one knows the other`, ...(plan && { plan }) })
    }

    return {
      ...links,
      everyMinute: check,
      networkHealed() {
        const [agent] = world.agents.values()
        if (agent !== undefined) world.time.after(healingMs(agent), check)
      },
    }
  },
}

/** What it has just learned is on its way. */
function isDialling({ agents, scenario }: World, self: NodeName, peer: NodeName): boolean {
  const dials = (agent: NodeName, node: NodeName) => agents.get(agent)?.plan?.state.peers[node]?.dialledAt !== undefined
  return scenario.controllers?.some((each) => dials(each, self) || dials(each, peer)) ?? dials(self, peer)
}

function components({ machines, beam }: World): Map<NodeName, NodeName> {
  const component = new Map<NodeName, NodeName>()
  for (const first of machines.keys()) {
    const open = [first]
    for (let node = open.pop(); node !== undefined; node = open.pop()) {
      if (component.has(node)) continue
      component.set(node, first)
      open.push(...beam.links(node))
    }
  }
  return component
}
