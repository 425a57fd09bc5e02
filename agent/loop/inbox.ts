// The queue between the sources and the loop. Each observation reaches exactly one plan, and its source waits until that plan is made. This
// backpressure keeps a source that floods from filling the queue.
import type { Observation } from '../../core/model/member.ts'
import type { OpenSource } from '../plugins/open.ts'
import type { ScannedObservation } from '../state/facts.ts'

/** An observation that waits for the next plan. */
export interface QueuedObservation {
  readonly topology: string
  readonly observation: ScannedObservation
  /** Lets its source continue. */
  readonly acknowledge: () => void
}

/** The observations since the last plan. */
export interface ObservationInbox {
  /** Queues an observation for the next plan, and resolves after that plan. */
  readonly deliver: (source: OpenSource, observation: Observation) => Promise<void>
  /** Empties the queue. The caller must acknowledge each entry. */
  take(): QueuedObservation[]
  /** Empties the queue without a plan, because the agent stops. */
  discard(): void
}

/** Creates an empty inbox. It drops what is delivered after `signal` has aborted. */
export function createInbox({ signal, wake }: { signal: AbortSignal; wake: () => void }): ObservationInbox {
  const queue: QueuedObservation[] = []
  return {
    async deliver({ topology, id }, observation) {
      if (signal.aborted) return
      const { promise, resolve } = Promise.withResolvers<void>()
      queue.push({ topology, observation: { ...observation, source: id }, acknowledge: resolve })
      wake()
      await promise
    },
    take: () => queue.splice(0),
    discard() {
      for (const { acknowledge } of queue.splice(0)) acknowledge()
    },
  }
}
