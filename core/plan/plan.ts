// The decision of rollcall, as one pure function from the previous state, the sources' observations and the current connections to a plan.
// It has no clock and does no I/O, so the agent, the discovery function and the simulator all run the same code. For each topology it:
//
// 1. applies the new observations to each source's state (observe.ts),
// 2. derives each node's status from all sources (node-status.ts),
// 3. decides which missing nodes are removed (disconnect.ts),
// 4. reviews the nodes that have no connection (unlinked.ts).
//
// It then plans the dials (connect.ts) and disconnects across all topologies, and checks the result (invariants.ts).
import { withDialable } from '../model/allowlist.ts'
import { checkPlan } from './invariants.ts'
import { nextPeers, planDials, type UnlinkedPeer } from './connect.ts'
import { applyUpdates } from './member-list.ts'
import { applyObservation, resetMissCounts } from './observe.ts'
import { type Outlook, outlookOf } from './outlook.ts'
import { withoutOtherGroups, withOwnGroup } from './own-group.ts'
import { reviewUnlinked } from './unlinked.ts'
import { surplusOf } from './partial-mesh.ts'
import type { NodeName } from '../model/node-name.ts'
import { confirmOf, withFloors } from '../model/policy.ts'
import { planDisconnects, decideRemovals, selfVerdict } from './disconnect.ts'
import { isFormed, reportConditions, reportOf } from './report.ts'
import { evaluate, type Evaluation } from './node-status.ts'
import {
  emptyState,
  NEW_TOPOLOGY,
  ownEntry,
  periodOf,
  type State,
  type TopologyState,
  NEW_SOURCE,
  workingCopy,
} from './state.ts'
import type { PlanContext, Emit, Plan, PlanInput, PlanTopology } from './types.ts'
import { wantedPeers } from './wanted-peers.ts'

/** A plan, and what only some callers need besides. */
export interface PlanWithPeers {
  readonly plan: Plan
  /** Lists the members of each topology that this node should be connected to. A node that is leaving has none. */
  readonly peers: () => NodeName[]
  readonly outlook: () => Outlook
}

/** Computes which nodes to connect and disconnect. The export in core/index.ts documents it for callers. */
export function plan(before: State | undefined, given: PlanInput): Plan {
  return planWithPeers(before, given).plan
}

/** Like {@link plan}, for a caller that must keep its connections up while it gets no further plan. */
export function planWithPeers(before: State | undefined, given: PlanInput): PlanWithPeers {
  const topologies = Object.entries(given.topologies).map(([topology, config]) => [
    topology,
    withOwnGroup(withFloors(config), given),
  ])
  const input: PlanInput = { ...given, topologies: Object.fromEntries(topologies) }
  let recheckAt = input.now + RECHECK_MS
  const context: PlanContext = {
    input,
    linked: input.isController ? new Set(input.links) : new Set(input.links).add(input.self),
    newlyListed: new Set(),
    renewed: new Set(),
    outcomes: new Map(input.outcomes?.map((outcome) => [outcome.node, outcome])),
    events: [],
    recheckAt: (at) => {
      // An overdue deadline waits for new input. Without this delay, the caller would plan in a busy loop.
      recheckAt = Math.min(recheckAt, at > input.now ? at : input.now + OVERDUE_MS)
    },
  }
  const state = withoutOtherGroups(initialState(before, context), context)
  const unlinked = new Map<NodeName, UnlinkedPeer>()
  const planned = Object.entries(input.topologies).map(([topology, config]) => {
    const decided = decideRemovals(evaluateTopology(topology, config, state, context), context)
    const review = reviewUnlinked(decided, state, context)
    // Of the topologies that know a peer, the first that wants it dials it.
    for (const dial of review.unlinked) if (unlinked.get(dial.node)?.wanted !== true) unlinked.set(dial.node, dial)
    decided.state.formed = isFormed(decided, review, input)
    reportConditions(decided, context)
    return { topology, review, surplus: surplusOf(decided, review.neighbours, context), ...decided }
  })
  const neighbours = planned.flatMap(({ review }) => [...(review.neighbours ?? [])])
  const others = [...new Set(planned.flatMap(({ review }) => review.others))].filter((node) => !unlinked.has(node))
  const verdict = selfVerdict(planned, context)
  const leave = verdict === 'gone' || input.leaving === true
  const isLeaving = leave || verdict === 'leaving'
  // A node that is leaving dials no peer, but it keeps the state of its peers.
  const dials = planDials(isLeaving ? new Map() : unlinked, context)
  const disconnects = planDisconnects(planned, context)
  const result: Plan = {
    connect: dials.connect,
    disconnect: leave ? [] : disconnects.disconnect,
    hold: [...dials.hold, ...disconnects.hold, ...others.map((node) => ({ node, reason: 'not_chosen' as const }))],
    leave,
    topologies: Object.fromEntries(planned.map((each) => [each.topology, reportOf(each.state, each.guard)])),
    events: context.events,
    state: {
      version: 1,
      self: input.self,
      at: input.now,
      topologies: Object.fromEntries(planned.map((each) => [each.topology, each.state])),
      peers: nextPeers(state, { unlinked, neighbours }, context),
    },
    recheckAt,
  }
  checkPlan(result, { before: state, input, linked: context.linked })
  return {
    plan: result,
    peers: () => (isLeaving ? [] : planned.flatMap((each) => wantedPeers(each, state, context))),
    outlook: () => outlookOf(planned, isLeaving, context),
  }
}

// If nothing is pending, plan again after an hour, in case a wake-up was lost.
const RECHECK_MS = 3_600_000

const OVERDUE_MS = 1_000

/** The interval that is assumed for `never`, in ms: an operator who triggers lookups by hand does so at most once a minute. */
export const NEVER_MS = 60_000

/** Returns the state to continue from. A state of another version or node is discarded, and a stored time in the future becomes `now`. */
function initialState(before: State | undefined, { input: { self, now }, events }: PlanContext): State {
  if (before?.version === 1 && before.self === self) return { ...before, at: Math.min(before.at, now) }
  if (before !== undefined) {
    const given = `version ${before.version} of ${before.self}`
    const message = `discarded the stored state, which disconnects no node: expected version 1 of ${self}, got ${given}`
    events.push({ type: 'state_discarded', message })
  }
  return emptyState(self, now)
}

/** Advances the topology's clock, applies the new observations and derives the status of each node. */
function evaluateTopology(topology: string, config: PlanTopology, before: State, context: PlanContext): Evaluation {
  const { input, linked, events } = context
  const { policy, observations, mesh = 'full' } = config
  const emitFor =
    (about: { topology: string; source?: string }): Emit =>
    (type, message, node) =>
      events.push({ ...about, type, ...(node !== undefined && { node }), message })
  const intervalMs = config.intervalMs > 0 ? config.intervalMs : NEVER_MS
  const known = ownEntry(before.topologies, topology) ?? NEW_TOPOLOGY
  const clock = known.clock + Math.min(Math.max(0, input.now - before.at), intervalMs)
  const sources: TopologyState['sources'] = {}
  for (const source of new Set(observations.map((observation) => observation.source))) {
    if (config.sources.includes(source)) continue
    emitFor({ topology, source })(
      'source_unknown',
      "ignoring an observation from an unknown source; add its id to the topology's sources",
    )
  }
  let hasFirstResponse = false
  for (const id of config.sources) {
    const source = workingCopy(ownEntry(known.sources, id) ?? NEW_SOURCE, input.now, linked)
    sources[id] = source
    const sourceContext = { ...context, clock, intervalMs, policy, mesh, emit: emitFor({ topology, source: id }) }
    const own = observations.filter((observation) => observation.source === id)
    for (const observation of own.toSorted((a, b) => a.at - b.at)) {
      const dialable = withDialable(observation, config, input)
      applyObservation(source, dialable, sourceContext)
      if (dialable.updates !== undefined) applyUpdates(source, dialable.updates, sourceContext)
    }
    hasFirstResponse ||= source.answeredAt !== undefined && ownEntry(known.sources, id)?.answeredAt === undefined
  }
  // Removals were on hold until this source responded. Restart the grace periods, or its first response could remove a node at once.
  if (hasFirstResponse) resetMissCounts(sources)
  const confirm = confirmOf(policy, periodOf(Object.values(sources), intervalMs))
  const removalClocks = known.removalClocks.filter((at) => clock - at < confirm)
  const state = { ...known, clock, sources, removalClocks }
  return evaluate({ state, policy, mesh, intervalMs, emit: emitFor({ topology }), dialable: config }, input.self)
}
