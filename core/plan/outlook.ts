// Whether a caller can stop planning until a source's response or a connection changes. That matters where each plan is
// a billed request. A topology's clock advances only with plans, so a caller must keep planning while any delay runs on
// that clock. Repeating a failed dial or disconnect needs no plan.
import type { NodeName } from '../model/node-name.ts'
import { confirmOf, graceOf } from '../model/policy.ts'
import type { UnlinkedPeer } from './connect.ts'
import type { DecidedTopology } from './disconnect.ts'
import { noticeLifetimeMs } from './leave-notice.ts'
import { forgetAtClock, type NodeStatus } from './node-status.ts'
import { knownNodes, ownEntry, periodOf, type SourceState } from './state.ts'
import type { PlanContext } from './types.ts'
import type { UnlinkedReview } from './unlinked.ts'

type PlannedTopology = DecidedTopology & { readonly topology: string; readonly review: UnlinkedReview }

/** What further plans would do if no response and no connection changed. */
export interface Outlook {
  /** For how long they would only repeat `redials` and the disconnects, in ms. 0 if they have more to decide. */
  readonly steadyMs: number
  /** The peers that they would keep dialling. */
  readonly redials: readonly NodeName[]
  /** The known nodes that are listed as leaving, or have sent a leave notice. */
  readonly left: readonly NodeName[]
}

/** Derives the outlook from the topologies of a finished plan. A caller that is leaving dials nobody. */
export function outlookOf(topologies: readonly PlannedTopology[], isLeaving: boolean, context: PlanContext): Outlook {
  return {
    steadyMs: Math.min(...topologies.map((each) => steadyMs(each, isLeaving, context))),
    redials: isLeaving ? [] : topologies.flatMap(redialsOf).map(({ node }) => node),
    left: topologies.flatMap((each) => leftOf(each, context)),
  }
}

function steadyMs(topology: PlannedTopology, isLeaving: boolean, context: PlanContext): number {
  const hasWork = awaitsRemoval(topology, context) || (!isLeaving && hasUndecidedDials(topology, context))
  if (hasWork || lagsBehindSources(topology, context) || hasRunningDelay(topology, context)) return 0
  const lifetimeMs = noticeLifetimeMs(topology.policy)
  const noticeAges = leftOf(topology, context).flatMap((node) => context.input.farewells?.[node] ?? [])
  return Math.min(...noticeAges.map((ageMs) => lifetimeMs - ageMs).filter((ms) => ms > 0))
}

/** A plan skips a response that seems older than the last one. The next may have the same members, and would count. */
function lagsBehindSources({ topology, state }: PlannedTopology, { input }: PlanContext): boolean {
  const observations = ownEntry(input.topologies, topology)?.observations ?? []
  return Object.entries(state.sources).some(([id, { outcome, answeredAt }]) => {
    const last = observations.findLast(({ source }) => source === id)
    return last === undefined || last.outcome !== outcome || (outcome !== 'failed' && last.at !== answeredAt)
  })
}

/** Whether the delay before a removal runs for a connected node, or for this one. */
function awaitsRemoval({ statuses, isOverLimit, policy, state }: PlannedTopology, { linked }: PlanContext): boolean {
  function isPending(status: NodeStatus): boolean {
    if (status.kind === 'absent') return !isOverLimit
    return status.kind === 'leaving' && policy.disconnect !== 'never' && state.clock - status.sinceClock < policy.drain
  }
  return [...statuses].some(([node, status]) => linked.has(node) && isPending(status))
}

/** Several rules count from when a node was last listed, or was disconnected. None lasts longer than `longestMs`. */
function hasRunningDelay(topology: PlannedTopology, { input }: PlanContext): boolean {
  const { state, policy, intervalMs, statuses, review } = topology
  const sources = Object.values(state.sources)
  if (sources.some(({ doubtedUntilClock }) => doubtedUntilClock !== undefined)) return true
  const periodMs = periodOf(sources, intervalMs)
  const longestMs = Math.max(confirmOf(policy, periodMs), graceOf(policy, periodMs), policy.drain)
  const unlisted = review.unlinked.filter(({ node }) => statuses.get(node)?.kind === 'source_failed')
  if (unlisted.some(({ node }) => forgetAtClock(node, topology) - state.clock <= longestMs)) return true
  const startClocks = [
    ...state.removalClocks,
    ...(policy.disconnect === 'never' ? [] : Object.values(state.surplusClocks ?? {})),
    ...sources.flatMap((source) => startClocksOf(source, input.self)),
  ]
  return startClocks.some((clock) => state.clock - clock < longestMs)
}

function startClocksOf(source: SourceState, self: NodeName): number[] {
  const { missing, returnedClocks, leavingClocks, outcome, answeredClock } = source
  // What a failing source has said about a leaving node expires.
  const hasStaleLeaves = outcome === 'failed' && Object.keys(leavingClocks).length > 0
  return [
    ...Object.values(missing).map(({ namedClock }) => namedClock),
    ...Object.values(returnedClocks),
    leavingClocks[self],
    hasStaleLeaves ? answeredClock : undefined,
  ].filter((clock) => clock !== undefined)
}

/** Only a plan times a first dial, takes turns within `dialsPerRound`, and replaces a neighbour whose dial failed. */
function hasUndecidedDials(topology: PlannedTopology, { outcomes }: PlanContext): boolean {
  const { mesh, policy } = topology
  function isUndecided({ node, peer }: UnlinkedPeer): boolean {
    if (peer.linked) return true
    if (mesh !== 'full' && 'degree' in mesh) return peer.attempt < 2
    // The caller may have redialled a lost peer by itself.
    return peer.attempt === 0 && outcomes.get(node)?.ok !== false
  }
  const redials = redialsOf(topology)
  return redials.length > policy.dialsPerRound || redials.some(isUndecided)
}

function redialsOf({ review, policy }: PlannedTopology): UnlinkedPeer[] {
  return review.unlinked.filter(({ wanted, peer }) => wanted && (policy.reconnect || !peer.lost))
}

function leftOf({ state, statuses }: PlannedTopology, { input }: PlanContext): NodeName[] {
  const hasLeft = (node: NodeName) => statuses.get(node)?.kind === 'leaving' || input.farewells?.[node] !== undefined
  return knownNodes(state).filter(hasLeft)
}
