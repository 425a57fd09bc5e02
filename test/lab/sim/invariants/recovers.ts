import { canAct, type Due, hasCookieOf, watchDeadlines } from '../deadlines.ts'
import type { Invariant } from '../invariant.ts'
import { areInOneGroup, type Machine } from '../machine.ts'
import type { World } from '../world.ts'

/**
 * Looks at each pair of members, at the times that deadlines.ts gives. A node that is dead, hangs or has a wrong cookie
 * excuses only its own pairs. A fault of the network excuses all while it lasts, because `global` then disconnects
 * nodes that can reach each other.
 */
export const recovers: Invariant = {
  name: '(e) Within 15 s after a fault ends, all listed nodes that run and can reach each other are connected.',
  watch(world, report, checked) {
    const { scenario, network, beam, agents } = world
    let hasConnected = false

    function check({ members, occasion }: Due): void {
      const served = members.filter((member) => isServed(member, world))
      if (!network.isWell() || served.length < 2) return
      checked[occasion === 'deadline' ? 'deadlines' : 'dueMinutes']++
      if (occasion === 'deadline' && hasConnected) checked.recoveries++
      hasConnected = false
      for (const one of served) {
        const links = beam.links(one.node)
        const other = served.find(
          (each) => each !== one && !links.has(each.node) && areInOneGroup(one, each, scenario.isSplit),
        )
        if (other === undefined) continue
        const plan = agents.get(scenario.controllers?.[0] ?? one.node)?.plan
        return report({ message: `${one.node} has no link to ${other.node}`, ...(plan && { plan }) })
      }
    }

    const deadlines = watchDeadlines(world, check)
    return {
      ...deadlines,
      linkChanged(_a, _b, up) {
        hasConnected ||= up
      },
      everyMinute() {
        checked.minutes++
        deadlines.everyMinute()
      },
    }
  },
}

/** Whether an agent can connect a node: a controller, its own agent, or that of a peer if it has none. */
function isServed(member: Machine, world: World): boolean {
  const { scenario, agents } = world
  if (scenario.controllers !== undefined) {
    return [...agents.values()].some((agent) => canAct(agent, world) && hasCookieOf(agent, member, world))
  }
  const own = agents.get(member.node)
  return own === undefined || canAct(own, world)
}
