// Graceful leave: how a node gets out of its cluster without healthy nodes losing their connections.
//
// Closing the connections is not enough. `global` takes each of them for a netsplit and disconnects other nodes too, and the peers' agents dial the
// node again while a source still lists it. So `rollcall leave` and `leaveOnExit` go through these steps:
//
// 1. Cancel this node's dials. From now on `plan()` gets `leaving`, and plans no new ones.
// 2. Announce the leave through each source that can, such as a registry or gossip (announce-leave.ts).
// 3. Call the driver's `leave`, which sends the peers a leave notice and disconnects (agent/distributions has the wire format). Repeat that until no
//    member is connected (self-removal.ts).
// 4. Leave again, with backoff, whenever a peer that missed the notice reconnects the node (`ensureLeft` in self-removal.ts).
//
// A node also leaves when its sources have dropped it, or when it cannot reach a peer (pair-partition.ts). That takes steps 1, 3 and 4, and the node
// comes back as soon as `plan()` no longer says `leave`.
//
// Invariants:
// - The node does not disconnect before step 2 has ended, and no source can delay that by more than 2 s.
// - A request to leave holds for one incarnation of the node. If the node restarts next to the same agent, it joins again.
import type { Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import type { OpenSource } from '../plugins/open.ts'
import { announceLeave } from './announce-leave.ts'
import type { Dialler } from './dialler.ts'
import type { NodeDriver } from '../distributions/driver.ts'
import type { SelfRemoval } from './self-removal.ts'

/** What {@link createGracefulLeave} needs from the agent. */
export interface GracefulLeaveOptions {
  driver: NodeDriver
  sources: readonly OpenSource[]
  selfRemoval: SelfRemoval
  dialler: Dialler
  clock: Clock
  signal: AbortSignal
  log: Log
  wake: () => void
}

/** The request to take this node out of its cluster, as `rollcall leave` makes it. */
export interface GracefulLeave {
  /**
   * Ends the request if the node has restarted: a container that was told to stop may be started again next to the same agent. The sources that
   * announced the leave are then restarted too.
   */
  endIfRestarted(): void
  /** Whether this node was told to leave. */
  readonly isRequested: () => boolean
  /** Whether the sources are being told. The node stays in its cluster until then. */
  readonly isAnnouncing: () => boolean
  /** Takes this node out of the cluster. Rejects if it could not leave. */
  leave(): Promise<void>
}

/** Creates the leave state of a node that has not been told to leave. */
export function createGracefulLeave(options: GracefulLeaveOptions): GracefulLeave {
  const { driver, sources, selfRemoval, dialler, clock, signal, log, wake } = options
  let isRequested = false
  let isAnnouncing = false
  /** The incarnation of the node that the request is for. */
  let incarnation: number | undefined

  return {
    endIfRestarted() {
      // The request may come before the first connection to the node.
      incarnation ??= driver.incarnation()
      if (driver.incarnation() !== incarnation && isRequested) {
        isRequested = false
        for (const { leave, restart } of sources) if (leave !== undefined) void restart()
      }
    },

    isRequested: () => isRequested,
    isAnnouncing: () => isAnnouncing,

    async leave() {
      isRequested = true
      incarnation = driver.incarnation()
      dialler.cancelDials()
      // Announce before disconnecting: a peer that still finds this node in a source would dial it again.
      isAnnouncing = true
      await announceLeave(sources, { signal, clock, log })
      isAnnouncing = false
      wake()
      await selfRemoval.leave()
    },
  }
}
