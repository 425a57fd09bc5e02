import type { NodeName } from '../../../../core/model/node-name.ts'
import type { Invariant } from '../invariant.ts'
import { answers } from '../machine.ts'
import type { Scenario } from '../scenario.ts'
import type { World } from '../world.ts'

// A connection outlives a fault by a tick. Then a dial may take 7 s, each way.
const AFTER_MS = 90_000

/** Looks at each connection that is lost, whoever has ended it. */
export const keepsLinks: Invariant = {
  name: '(o) With a controller, two members with the same reachability never lose their connection.',
  watch(world, report) {
    if (world.scenario.controllers === undefined) return {}
    const { now } = world.time
    const removed = new Set<NodeName>()
    const madeAt = new Map<string, number>()
    return {
      cut: (_controller, node) => void removed.add(node),
      linkChanged(a, b, up, why) {
        const key = [a, b].toSorted().join(' ')
        if (up) {
          madeAt.set(key, now())
          removed.delete(a)
          removed.delete(b)
          return
        }
        // A join that fails ends what it has just made.
        if (now() - (madeAt.get(key) ?? 0) < AFTER_MS || why.startsWith('by hand')) return
        if ([a, b].some((node) => removed.has(node) || !isMember(node, world))) return
        if (!areAlike(a, b, world.scenario, now())) return
        report({ message: `${a} and ${b} lose their connection (${why}), though they can reach the same nodes` })
      },
    }
  },
}

function isMember(node: NodeName, { machines, platform, time }: World): boolean {
  const machine = machines.get(node)
  const hasSlept = time.now() - (machine?.resumedAt ?? 0) < AFTER_MS
  return answers(machine) && !hasSlept && platform.entry(node)?.status === 'up'
}

/** Whether each fault of the network between the nodes was the same for both, in the last minutes. */
function areAlike(a: NodeName, b: NodeName, { steps, controllers = [] }: Scenario, now: number): boolean {
  return steps.every((step) => {
    if (step.do !== 'network' || step.at > now || step.at + step.forMs + AFTER_MS < now) return true
    const { fault } = step
    if (fault.kind === 'loss' || fault.kind === 'slow') return false
    const sides = 'left' in fault ? [fault.left, fault.right] : [fault.from, fault.to]
    const isBetween = sides.every((side) => side.some((node) => !controllers.includes(node)))
    return !isBetween || sides.every((side) => side.includes(a) === side.includes(b))
  })
}
