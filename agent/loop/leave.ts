import type { Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import type { OpenSource } from '../plugins/open.ts'
import { announceLeave } from './announce-leave.ts'
import type { Dialler } from './dialler.ts'
import type { Distribution } from '../distributions/distribution.ts'
import type { Mesh } from './connections.ts'

/** What a departure needs from the agent. */
export interface DepartureOptions {
  distribution: Distribution
  sources: readonly OpenSource[]
  mesh: Mesh
  dialler: Dialler
  clock: Clock
  signal: AbortSignal
  log: Log
  wake: () => void
}

/** The order to take this node out of its mesh, as `rollcall leave` gives it. */
export interface Departure {
  /**
   * Whether this node was told to leave. The order is over when the node starts again: a container that was told to stop may be started again
   * beside the same agent.
   */
  isOrdered(): boolean
  /** Whether the sources are being told. The node stays in its mesh until then. */
  readonly isAnnouncing: () => boolean
  /** Takes this node out of the mesh. Rejects if it could not leave. */
  leave(): Promise<void>
}

/** Creates the departure of a node that stays for now. */
export function createDeparture(options: DepartureOptions): Departure {
  const { distribution, sources, mesh, dialler, clock, signal, log, wake } = options
  let ordered = false
  let announcing = false
  /** The start of the node that the order is for. */
  let life: number | undefined

  return {
    isOrdered() {
      // The order may come before the first connection to the node.
      life ??= distribution.life?.()
      if (distribution.life?.() !== life && ordered) {
        ordered = false
        for (const { leave, restart } of sources) if (leave !== undefined) void restart()
      }
      return ordered
    },

    isAnnouncing: () => announcing,

    async leave() {
      ordered = true
      life = distribution.life?.()
      dialler.cancelDials()
      // Announce before disconnecting: a peer that still finds this node in a source would dial it again.
      announcing = true
      await announceLeave(sources, { signal, clock, log })
      announcing = false
      wake()
      await mesh.leave()
    },
  }
}
