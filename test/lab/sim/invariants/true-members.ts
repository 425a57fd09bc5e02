import type { Invariant } from '../invariant.ts'
import { watchRemovals } from '../ground-truth.ts'

/** Compares each removal with the world itself, not with what the agent knows. */
export const trueMembers: Invariant = {
  name: '(l) No running member is disconnected, unless a source is wrong for longer than a threshold of the rules.',
  watch(world, report) {
    return watchRemovals(world, ({ agent, node, threshold }) => {
      if (threshold !== undefined) return
      const plan = world.agents.get(agent)?.plan
      const what = agent === node ? `${node} leaves` : `${agent} cuts ${node}`
      report({ message: `${what}, though it runs and is a member`, ...(plan && { plan }) })
    })
  },
}
