/** The package entry `rollcall/core`: the decision, its types, and what is needed to call it. */
import type { Plan, PlanInput, PlanTopology } from './plan/types.ts'
import { plan as planWhole } from './plan/plan.ts'
import type { WrittenPolicy } from './model/policy.ts'
import type { State } from './plan/state.ts'

export { type Config, parseConfig } from './config/config.ts'
export type { ConfigWarning } from './config/warnings.ts'
export { AnyCodeError as RollcallError, describeError, type ErrorCode } from './common/error.ts'
export { type Member, type MemberUpdate, type Observation, up } from './model/member.ts'
export type { Notice } from './model/notice.ts'
export type { MeshShape } from './model/mesh-shape.ts'
export { basenameOf, hostOf, isNodeName, type NodeName, nodeName } from './model/node-name.ts'
export type { Plan, PlanEvent } from './plan/types.ts'
export { defaultPolicy, type WrittenPolicy as Policy } from './model/policy.ts'
export { revisionOf } from './api/revision.ts'
export { emptyState, type State } from './plan/state.ts'
export { parseState } from './plan/state-schema.ts'
export type { MembersDocument } from './api/documents.ts'

/** One topology in the input of `plan`. */
interface WrittenTopology extends Omit<PlanTopology, 'policy'> {
  policy: WrittenPolicy
}
/** The input of one call of `plan`. */
interface WrittenInput extends Omit<PlanInput, 'topologies'> {
  topologies: Record<string, WrittenTopology>
}
export type { WrittenInput as PlanInput, WrittenTopology as PlanTopology }

/**
 * Computes which nodes to connect to and which to disconnect from, with a reason for each. Pure: the same input gives the same output.
 * Pass the returned `state` to the next call; `undefined` starts anew. docs/design/decisions.md has the rules.
 * Throws `plan_contradiction` if the plan breaks one of its own rules. The caller then keeps its old state and changes nothing.
 */
export const plan = planWhole as (before: State | undefined, input: WrittenInput) => Plan
