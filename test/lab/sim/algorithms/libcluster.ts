import type { NodeName } from '../../../../core/model/node-name.ts'
import type { Algorithm } from '../world.ts'
import { namesOf, decidePerAnswer } from './poll.ts'

/**
 * The poll loop of libcluster 3.5.0 in DNSPoll, Kubernetes.DNS and Rancher. An error counts as an empty response. A node that was in the last
 * answer and is not in this one is disconnected at once, with `erlang:disconnect_node/1`. Unlike libcluster, this dials in parallel.
 */
export const libcluster: Algorithm = {
  name: 'libcluster',
  cutting: 'disconnect_node',
  decide() {
    let meant = new Set<NodeName>()
    return decidePerAnswer((observation) => {
      const answered = new Set(namesOf(observation))
      const disconnect = [...meant].filter((node) => !answered.has(node))
      meant = answered
      return { connect: [...answered], disconnect }
    })
  },
}
