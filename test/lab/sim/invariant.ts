import type { Plan } from '../../../core/plan/types.ts'
import type { Monitor, World } from './world.ts'

/** A rule that must hold in every run. */
export interface Invariant {
  /** Its letter, and the invariant as a sentence. */
  readonly name: string
  readonly watch: (world: World, report: (found: Finding) => void, checked: Checked) => Monitor
}

/** How often the invariants of recovery applied. One whose conditions never hold would pass with any product. */
export interface Checked {
  /** The checks of the mesh at the moment at which the time for a recovery was over. */
  deadlines: number
  /** Those of them before which a connection had to be made. */
  recoveries: number
  /** All minutes, and those at whose end the mesh had to be complete. */
  minutes: number
  dueMinutes: number
  /** The hidden connections that had to be open. */
  hiddenLinks: number
  /** The running, unlisted nodes that had to be disconnected, and those that a limit of the rules excused. */
  removals: number
  excusedRemovals: number
}

/** Returns the counts before the first check. */
export function nothingChecked(): Checked {
  return { deadlines: 0, recoveries: 0, minutes: 0, dueMinutes: 0, hiddenLinks: 0, removals: 0, excusedRemovals: 0 }
}

export interface Finding {
  readonly message: string
  /** The plan in which it was seen, if there is one. */
  readonly plan?: Plan
}

export interface Violation extends Finding {
  readonly invariant: string
  /** The time since the run began, in ms. */
  readonly at: number
}
