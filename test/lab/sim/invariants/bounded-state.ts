import type { Invariant } from '../invariant.ts'
import { checkEachPlan } from './each-plan.ts'

// Check only every 500th plan: writing the state as JSON is most of the cost.
const EVERY = 500
// The largest size of the data about one name (lists, misses, id, address, dials), and of everything else.
const BYTES_PER_NAME = 1_200
const BYTES = 2_000

/** Compares the size of the state with the number of names that the sources and the connections give. */
export const boundedState: Invariant = {
  name: '(i) The size of the state is bounded.',
  watch(world, report) {
    let plans = 0
    return checkEachPlan((record, { self }, { links }, plan) => {
      if (++plans % EVERY !== 0) return
      const bytes = JSON.stringify(plan.state).length
      const names = new Set([...record.known(), ...links]).size + record.removedAt.length
      if (bytes > BYTES + names * BYTES_PER_NAME) report({ message: `${self} holds ${bytes} bytes for ${names} names` })
      const { sources = {} } = plan.state.topologies.web ?? {}
      const known = new Set(
        Object.values(sources).flatMap(({ listed, missing }) => [...listed, ...Object.keys(missing)]),
      )
      for (const peer of Object.keys(plan.state.peers)) {
        if (!known.has(peer) && !links.includes(peer))
          report({ message: `${self} remembers ${peer}, which no source lists` })
      }
    })(world)
  },
}
