import type { UnreachableReport, PairProbe } from '../../../agent/distributions/driver.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Beam } from './beam.ts'
import type { VirtualTime } from './virtual-time.ts'

/** What the pairs of a simulated node need. */
export interface PairsWorld {
  readonly time: VirtualTime
  readonly beam: Beam
  readonly latencyMs: () => number
  /** Whether a node answers over a connection, or to a new one. */
  readonly canAsk: (from: NodeName, to: NodeName) => boolean
  readonly sharesCookie: (peer: NodeName) => boolean
  /** Runs the code of the agent, unless it has ended. */
  readonly here: (run: () => void) => void
  /** The last unreachability report of each node with an agent, and how that agent hears those of others. */
  readonly told: Map<NodeName, { own: UnreachableReport; hear: (report: UnreachableReport) => void }>
  /** Whether a node has sent a leave notice. Its watcher has no name then, and gets no message. */
  readonly hasLeft: (node: NodeName) => boolean
}

/** Returns what a sidecar has to find out about its pairs, over the simulated BEAM. */
export function pairsOf(self: NodeName, world: PairsWorld): PairProbe {
  const { time, beam, latencyMs, canAsk, sharesCookie, here, told, hasLeft } = world
  const after = <T>(ms: number, response: () => T) =>
    new Promise<T>((resolve) => void time.after(ms, () => here(() => resolve(response()))))
  return {
    listen(hear) {
      told.set(self, { own: { node: self, apart: [], isOut: false }, hear: (other) => here(() => hear(other)) })
    },
    exchange(own, { peers, witnesses }) {
      here(() => Object.assign(told.get(self) ?? {}, { own }))
      const ask = (peer: NodeName) => {
        const relay = witnesses
          .slice(0, 3)
          .find((node) => canAsk(self, node) && sharesCookie(node) && beam.links(node).has(peer))
        const other = relay !== undefined && canAsk(relay, peer) && !hasLeft(peer) ? told.get(peer) : undefined
        other?.hear(own)
        return other?.own ?? []
      }
      return after(6 * latencyMs(), () => peers.flatMap(ask))
    },
    canMeet: (peer) =>
      new Promise((resolve) => {
        if (beam.links(self).has(peer)) resolve(true)
        else beam.meet(self, peer, (error) => here(() => resolve(error === undefined && sharesCookie(peer))))
      }),
  }
}
