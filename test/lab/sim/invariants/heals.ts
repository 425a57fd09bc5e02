import { healingMs } from '../bounds.ts'
import { watchMissingLinks } from '../missing-links.ts'
import type { Invariant } from '../invariant.ts'

/** Looks for missing connections once, when that time has passed since the last fault of the network. */
export const heals: Invariant = {
  name: '(e) When a partition heals, the mesh is complete within one interval, `maxWait` and one dial.',
  watch(world, report) {
    const links = watchMissingLinks(world)
    return {
      ...links,
      networkHealed() {
        const [agent] = world.agents.values()
        if (agent === undefined) return
        const ms = healingMs(agent)
        world.time.after(ms, () => {
          const [pair, ...others] = links.missingFor(ms)
          if (pair === undefined) return
          const [self, node] = pair
          const plan = world.agents.get(self)?.plan
          const message = `${self} has no link to ${node}, ${ms} ms after the network healed (and ${others.length} more)`
          report({ message, ...(plan && { plan }) })
        })
      },
    }
  },
}
