// What "ready" means, which /readyz reports. It does not require all members to be connected, because one bad pod must
// not make the others unready. /readyz/NODE asks another question: whether that node is connected (verdicts.ts).
//
// An agent is **ready** when all of these hold:
// 1. Its connections are known and it has a plan. Otherwise readiness is `unknown`, which no reader reports as fine.
// 2. Its last plan does not say `leave`, and its node does not stay out because of an unreachable pair. After `rollcall leave`, the agent can stay ready
//    until the round that follows the announcement (leave.ts).
// 3. Every topology is formed (formed.ts), or is *latched*: it was formed earlier, and `policy.readiness` is `latched`,
//    the default. So a node that loses its peers keeps serving. The latch is released when the node leaves or its
//    connections cannot be listed. A controller never latches. The first node of a cluster (first-node.ts) is treated
//    like a latched one.
import type { ErrorInfo } from '../../core/common/error.ts'
import { joinMessages } from '../../core/common/excerpt.ts'
import { ownEntry } from '../../core/plan/state.ts'
import type { Facts, Sightings } from './facts.ts'
import { isFirstNode } from './first-node.ts'
import { type Roster, rosterOf } from './peers.ts'

/** Whether something holds, and the cause unless it is known to. */
export type Condition = { readonly status: 'true' } | ({ readonly status: 'false' | 'unknown' } & Readonly<ErrorInfo>)

/** One reason why an agent is not ready. It has a `topology` if that topology is not formed. */
export interface NotReadyCause {
  readonly topology?: string
  readonly message: string
}

/** Whether each topology is formed, and whether the agent is ready. */
export interface Readiness {
  readonly formed: ReadonlyMap<string, Condition>
  readonly ready: Condition
  /** The topologies that have never been formed, in which this node is ready because it is the first one. */
  readonly firstIn: ReadonlySet<string>
  /** Empty when `ready` holds. */
  readonly causes: readonly NotReadyCause[]
}

/** What readiness is judged from. */
interface Evidence {
  readonly verdicts: ReadonlyMap<string, { readonly formed: Condition }>
  readonly roster: Roster
  readonly sightings: Sightings
  readonly facts: Facts
}

/** The condition that holds. */
export const TRUE: Condition = { status: 'true' }

/** The cause while the agent has no list of connections, and while its node is out of the cluster. */
export const NO_PLAN = { code: 'no_plan_yet', message: 'The agent has not listed the connections yet.' }
export const HAS_LEFT = { code: 'leaving', message: 'This node has left its cluster, or is about to.' }

/** Applies the definitions above. */
export function judgeReadiness(evidence: Evidence): Readiness {
  const { verdicts, facts } = evidence
  // A failure to plan leaves the connections as they are, so it makes only a first plan unknown.
  const unknown = unknownIf(facts.linksError ?? (facts.plan === undefined ? (facts.planError ?? NO_PLAN) : undefined))
  const formed = new Map(Array.from(verdicts, ([name, verdict]) => [name, unknown ?? verdict.formed]))
  const unformed = [...formed].flatMap(([topology, { status }]) => (status === 'false' ? topology : []))
  const firstIn = new Set(unformed.filter((topology) => isReadyAsFirst(topology, evidence)))
  const causes = unknown === undefined ? whyNotReady({ formed, firstIn }, facts) : [describeUnknown(unknown)]
  const ready = unknown ?? (causes.length === 0 ? TRUE : isNot('not_ready', joinMessages(causes.map(describeCause))))
  return { formed, ready, firstIn, causes }
}

/** A cause as one message: `web: 0 of 2 other members are connected …`. */
export function describeCause({ topology, message }: NotReadyCause): string {
  return topology === undefined ? message : `${topology}: ${message}`
}

/** The condition that is known not to hold. */
export function isNot(code: string, message: string): Condition {
  return { status: 'false', code, message }
}

/** The condition that cannot be known because of an error. Undefined without one. */
export function unknownIf(error: ErrorInfo | undefined): (Condition & ErrorInfo) | undefined {
  return error && { status: 'unknown', code: error.code, message: error.message }
}

function describeUnknown({ code, message }: ErrorInfo): NotReadyCause {
  return { message: code === NO_PLAN.code ? message : `${code}: ${message}` }
}

function mayLatch(topology: string, { role, topologies }: Facts): boolean {
  return role.mayLatch && ownEntry(topologies, topology)?.policy.readiness === 'latched'
}

function isReadyAsFirst(topology: string, { roster, sightings, facts }: Evidence): boolean {
  if (!mayLatch(topology, facts) || facts.wasFormed?.has(topology)) return false
  return isFirstNode(topology, { roster: rosterOf(topology, roster), sightings: sightings.get(topology) ?? [], facts })
}

function whyNotReady({ formed, firstIn }: Pick<Readiness, 'formed' | 'firstIn'>, facts: Facts): NotReadyCause[] {
  const { plan, wasFormed, outFor = [] } = facts
  if (outFor.length > 0) return outFor.map((message) => ({ message }))
  if (plan?.leave) return [{ message: HAS_LEFT.message }]
  const isLatched = (topology: string) =>
    firstIn.has(topology) || (mayLatch(topology, facts) && wasFormed?.has(topology))
  return [...formed].flatMap(([topology, condition]) =>
    condition.status === 'true' || isLatched(topology) ? [] : [{ topology, message: condition.message }],
  )
}
