import type { Plan } from '../../../core/plan/types.ts'
import type { Monitor, World } from './world.ts'

/** A rule that must hold in every run. */
export interface Invariant {
  /** Its letter, and the invariant as a sentence. */
  readonly name: string
  readonly watch: (world: World, report: (found: Finding) => void) => Monitor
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
