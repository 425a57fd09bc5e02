// The package entry `rollcall/core`: the `plan` function, its types, and what is needed to call it. Everything under core/ is pure. It has no
// clock, timer, network or Node.js API, so it runs in any JavaScript runtime. Start reading at plan/plan.ts.
import type { Plan, PlanInput } from './plan/types.ts'
import { checkInput } from './plan/input-check.ts'
import { plan as computePlan } from './plan/plan.ts'
import type { State } from './plan/state.ts'

export { type Config, parseConfig } from './config/config.ts'
export type { ConfigWarning } from './config/findings.ts'
export { AnyCodeError as RollcallError, describeError, type ErrorCode } from './common/error.ts'
export { type Member, type MemberUpdate, type Observation, up } from './model/member.ts'
export type { Notice } from './model/notice.ts'
export type { MeshShape } from './model/mesh-shape.ts'
export { basenameOf, hostOf, isNodeName, type NodeName, nodeName } from './model/node-name.ts'
export type { Plan, PlanEvent, PlanInput, PlanTopology } from './plan/types.ts'
export { defaultPolicy, type Policy } from './model/policy.ts'
export { revisionOf } from './protocol/revision.ts'
export { emptyState, type State } from './plan/state.ts'
export { parseState } from './plan/state-schema.ts'
export type { MembersDocument } from './protocol/documents.ts'

/**
 * Computes which nodes to connect to and which to disconnect from, with a reason for each. Pure: the same input gives the same output.
 * Pass the returned `state` to the next call, and `undefined` or `null` to the first. docs/removal.md has the rules.
 * Throws `usage` for an unknown key or a value of the wrong type, and `plan_contradiction` if the plan violates an
 * invariant. The caller then keeps its old state and changes nothing.
 *
 * @example
 * import { defaultPolicy, plan, up } from 'rollcall/core'
 *
 * const now = Date.now()
 * const members = [up('app@10.0.0.1'), up('app@10.0.0.2')]
 * const observations = [{ source: 'dns', at: now, outcome: 'complete' as const, members }]
 * const web = { sources: ['dns'], intervalMs: 5_000, policy: defaultPolicy, observations }
 * const { connect, state } = plan(undefined, { self: 'app@10.0.0.1', now, links: [], topologies: { web } })
 * // connect: [{ node: 'app@10.0.0.2', attempt: 1, reason: 'new' }]
 */
export function plan(before: State | null | undefined, input: PlanInput): Plan {
  checkInput(before, input)
  return computePlan(before ?? undefined, input)
}
