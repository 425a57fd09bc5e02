// What "formed" and "ready" mean. Ready is what /readyz reports. It does not require all members to be connected, because one bad pod must not make the
// others unready. /readyz/NODE asks another question: whether that node is connected (verdicts.ts).
//
// A topology is **formed** when all of these hold. `plan()` checks the first two (`isFormed` in core/plan/report.ts), and groups.ts the third.
// 1. The node has `minPeers` connected peers, 1 by default; a controller has `minPeers` + 1 connected nodes. If `minPeers` is not set, a node with no
//    peer to connect to is formed too.
// 2. Every source has responded at least once. One that has only failed is excused if the node has enough peers anyway.
// 3. At a controller, which keeps one cluster (a *group*) for each basename and cookie: one group has enough connected nodes, and so does every group
//    with a node that keeps failing. A silent node counts as failing, not as connected. A group whose nodes have all shut down in order is excused.
//
// Nodes that a failing source has lost track of still count as missing (sightings.ts). With `minPeers: 0`, a controller
// whose sources list no node is formed too (snapshot.ts).
//
// An agent is **ready** when all of these hold:
// 1. Its connections are known and it has a plan. Otherwise readiness is `unknown`, which no reader reports as fine.
// 2. Its last plan does not say `leave`, and its node does not stay out because of an unreachable pair. After `rollcall leave`, the agent can stay ready
//    until the round that follows the announcement (leave.ts).
// 3. Every topology is formed, or is *latched*: it was formed earlier, and `policy.readiness` is `latched`, the default. So a node that loses its peers
//    keeps serving. The latch is released when the node leaves or its connections cannot be listed. A controller never latches.
//    The first node of a cluster (first-node.ts) is treated like a latched one.
import type { ErrorInfo } from '../../core/common/error.ts'
import { joinMessages } from '../../core/common/excerpt.ts'
import { ownEntry } from '../../core/plan/state.ts'
import type { AgentPlan } from './agent-plan.ts'
import type { Facts, Sightings } from './facts.ts'
import { isFirstNode } from './first-node.ts'
import { listWithCodes, whyNotFormed } from './formation.ts'
import { type Roster, rosterOf } from './peers.ts'
import { missingUnlisted } from './sightings.ts'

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

/** What readiness is judged from. `plan` has the groups of a controller. */
interface Evidence {
  readonly plan: AgentPlan | undefined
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
  const { plan, facts } = evidence
  // A failure to plan leaves the connections as they are, so it makes only a first plan unknown.
  const unknown = unknownIf(facts.linksError ?? (plan === undefined ? (facts.planError ?? NO_PLAN) : undefined))
  const formed = new Map(Object.keys(facts.topologies).map((name) => [name, unknown ?? judgeFormed(name, evidence)]))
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

function judgeFormed(topology: string, { plan, roster, sightings, facts }: Evidence): Condition {
  const report = ownEntry(plan?.topologies ?? {}, topology) ?? { formed: false, sources: {} }
  if (report.formed) return TRUE
  const { role, topologies } = facts
  const minPeers = ownEntry(topologies, topology)?.policy.minPeers
  const state = { roster: rosterOf(topology, roster), groups: plan?.groups ?? [], role, minPeers }
  const unlisted = missingUnlisted(sightings.get(topology) ?? [], role.required(minPeers ?? 1))
  const lastListed = unlisted.length > 0 ? `Listed earlier, and still missing: ${listWithCodes(unlisted)}.` : ''
  return isNot('not_formed', joinMessages([whyNotFormed(report, state), lastListed].filter(Boolean)))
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
