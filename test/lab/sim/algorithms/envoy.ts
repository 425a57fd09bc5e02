import type { NodeName } from '../../../../core/model/node-name.ts'
import type { Algorithm } from '../world.ts'
import { namesOf, decidePerAnswer } from './poll.ts'

// healthy_panic_threshold
const PANIC = 0.5

/**
 * Envoy: it forgets a node only if the response omits it and it is not healthy (here: not connected). If less than half of the nodes are healthy,
 * it forgets none. It closes no connection.
 */
export const envoy: Algorithm = {
  name: 'Envoy',
  cutting: 'disconnect_node',
  decide() {
    const known = new Set<NodeName>()
    return decidePerAnswer((observation, links, { self }) => {
      const responded = new Set(namesOf(observation))
      const isKept = observation.outcome === 'failed'
      for (const node of responded) known.add(node)
      const others = [...known].filter((node) => node !== self)
      const healthy = others.filter((node) => links.has(node)).length
      if (!isKept && healthy >= PANIC * others.length) {
        for (const node of others) if (!responded.has(node) && !links.has(node)) known.delete(node)
      }
      return { connect: [...known], disconnect: [] }
    })
  },
}
