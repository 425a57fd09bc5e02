// What the servers and the metrics may read of an agent. Everything in this directory only renders it, as metrics, documents and sentences.
import type { NodeName } from '../../core/model/node-name.ts'
import type { BootStats } from '../state/boot-rules.ts'
import type { Events } from '../run/events.ts'
import type { Survey } from '../run/survey.ts'
import type { Snapshot } from '../state/snapshot.ts'

/** The read-only side of an agent: its state, its history, and the two ways to ask the nodes themselves. */
export interface StatusView {
  snapshot(): Snapshot
  readonly events: Pick<Events, 'counts' | 'troubles' | 'recent' | 'stream'>
  /** How many dials have failed since the start, by error code. */
  dialFailures(): ReadonlyMap<string, number>
  /** How many members have lost their connection since the start, by reason. */
  disconnects(): ReadonlyMap<string, number>
  /** The calls of booting nodes. Undefined without `boot`. */
  bootCalls(): BootStats | undefined
  /** Whether a source has listed a node since the agent started. */
  hasListed(): boolean
  /** Whether a config file with this digest differs from the one that the agent runs. */
  isConfigChanged(digest: string): boolean
  /** Checks that a connected node still is. Rejects with the cause if it is not. */
  confirm(node: NodeName): Promise<void>
  readonly survey: Survey
}
