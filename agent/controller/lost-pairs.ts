// Finds the reason for each node that drops out of a controller's mesh. The nodes report lost connections, one from
// each end, and one fault usually ends many. A node gets the reason of its first lost connection: `global` closes the
// later ones. If the connections are back before the next report, the node that has lost most of them has dropped.
import type { NodeName } from '../../core/model/node-name.ts'
import type { Drop } from '../state/drops.ts'

/** The connections between members that have ended since the last report. */
export interface LostPairs {
  /** `node` has reported the end of its connection to `peer`. */
  readonly note: (node: NodeName, peer: NodeName, reason: string) => void
  /** Returns the drops up to a report with these connected nodes. */
  take(connected: readonly NodeName[], areLinked: (a: NodeName, b: NodeName) => boolean): Map<NodeName, Drop>
}

interface LostPair {
  /** The node that has reported the reason comes second. */
  readonly ends: readonly [NodeName, NodeName]
  readonly reason: string
}

// What one end sees of whatever the other has done.
const PASSIVE = 'connection_closed'
// Reports from different nodes can overtake each other, but this one is never the consequence of another.
const TIMEOUT = 'net_tick_timeout'

/** Creates the lost pairs of one controller. */
export function createLostPairs(): LostPairs {
  const pairs = new Map<string, LostPair>()
  let members: ReadonlySet<NodeName> = new Set()

  return {
    note(node, peer, reason) {
      if (!members.has(node) || !members.has(peer)) return
      const key = [node, peer].sort().join(' ')
      const known = pairs.get(key)
      const isFromOtherEnd = known?.reason === PASSIVE && known.ends[0] === node
      if (known === undefined || isFromOtherEnd) pairs.set(key, { ends: [peer, node], reason })
    },

    take(connected, areLinked) {
      members = new Set(connected)
      const drops = new Map<NodeName, Drop>()
      let healed: LostPair[] = []
      for (const [key, pair] of pairs) {
        const outside = pair.ends.filter((node) => !members.has(node))
        // During a join, a node counts as connected for a moment longer.
        if (outside.length === 0 && !areLinked(...pair.ends)) continue
        pairs.delete(key)
        if (outside.length === 0) healed.push(pair)
        for (const node of outside) addDrop(drops, node, pair)
      }
      while (healed.length > 0) {
        const node = mostFrequent(healed.flatMap(({ ends }) => ends))
        for (const pair of healed) if (pair.ends.includes(node)) addDrop(drops, node, pair)
        healed = healed.filter(({ ends }) => !ends.includes(node))
      }
      return drops
    },
  }
}

function addDrop(drops: Map<NodeName, Drop>, node: NodeName, { ends: [a, b], reason }: LostPair): void {
  const known = drops.get(node)?.reason
  if (known === undefined || (reason === TIMEOUT && known !== TIMEOUT))
    drops.set(node, { reason, peer: a === node ? b : a })
}

function mostFrequent(nodes: readonly NodeName[]): NodeName {
  const groups = [...Map.groupBy(nodes, (node) => node)]
  const [node] = groups.reduce((most, group) => (group[1].length > most[1].length ? group : most))
  return node
}
