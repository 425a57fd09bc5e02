import { withDialable } from '../model/allowlist.ts'
import { checkPlan } from './invariants.ts'
import { nextPeers, planDials, reviewUnlinked, type Unlinked } from './connect.ts'
import { applyUpdates, countAnew, fold } from './observe.ts'
import { surplusOf } from './partial-mesh.ts'
import type { NodeName } from '../model/node-name.ts'
import { confirmOf, withFloors } from '../model/policy.ts'
import { planCuts, removeDue, selfVerdict } from './disconnect.ts'
import { isFormed, noteConditions, reportOf } from './report.ts'
import { evaluate, type Evaluation } from './node-status.ts'
import {
  emptyState,
  NEW_TOPOLOGY,
  ownEntry,
  periodOf,
  type State,
  type TopologyState,
  UNHEARD,
  workingCopy,
} from './state.ts'
import type { PlanContext, Emit, Plan, PlanInput, PlanTopology } from './types.ts'

/**
 * Computes which nodes to connect to and which to disconnect from, with a reason for each. Pure: the same input gives the same output.
 * Pass the returned `state` to the next call; `undefined` starts anew. docs/design/decisions.md has the rules.
 * Throws `plan_contradiction` if the plan breaks one of its own rules. The caller then keeps its old state and changes nothing.
 */
export function plan(before: State | undefined, given: PlanInput): Plan {
  const topologies = Object.entries(given.topologies).map(([topology, asked]) => [topology, withFloors(asked)])
  const input: PlanInput = { ...given, topologies: Object.fromEntries(topologies) }
  let recheckAt = input.now + RECHECK_MS
  const context: PlanContext = {
    input,
    linked: input.isController ? new Set(input.links) : new Set(input.links).add(input.self),
    fresh: new Set(),
    renewed: new Set(),
    outcomes: new Map(input.outcomes?.map((outcome) => [outcome.node, outcome])),
    events: [],
    due: (at) => {
      // An overdue instant waits for new input. Without this delay the caller would plan again at once, without end.
      recheckAt = Math.min(recheckAt, at > input.now ? at : input.now + OVERDUE_MS)
    },
  }
  const state = adoptState(before, context)
  const unlinked = new Map<NodeName, Unlinked>()
  const planned = Object.entries(input.topologies).map(([topology, asked]) => {
    const judged = removeDue(observe(topology, asked, state, context), context)
    const review = reviewUnlinked(judged, state, context)
    // Of the topologies that know a peer, the first that wants it dials it.
    for (const dial of review.unlinked) if (unlinked.get(dial.node)?.wanted !== true) unlinked.set(dial.node, dial)
    judged.state.formed = isFormed(judged, review, input)
    noteConditions(judged, context)
    return { topology, review, surplus: surplusOf(judged, review.neighbours, context), ...judged }
  })
  const neighbours = planned.flatMap(({ review }) => [...(review.neighbours ?? [])])
  const others = [...new Set(planned.flatMap(({ review }) => review.others))].filter((node) => !unlinked.has(node))
  const verdict = selfVerdict(planned, context)
  const leave = verdict === 'gone' || input.leaving === true
  // A node that is leaving dials no peer, but it keeps the state of its peers.
  const dials = planDials(leave || verdict === 'leaving' ? new Map() : unlinked, context)
  const cuts = planCuts(planned, context)
  const made: Plan = {
    connect: dials.connect,
    disconnect: leave ? [] : cuts.disconnect,
    hold: [...dials.hold, ...cuts.hold, ...others.map((node) => ({ node, reason: 'not_chosen' as const }))],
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
  checkPlan(made, { before: state, input, linked: context.linked })
  return made
}

// If nothing is pending, plan again after an hour, in case a wake-up was lost.
const RECHECK_MS = 3_600_000

const OVERDUE_MS = 1_000
/** The period in ms that stands for an interval of `never`: an operator who queries by hand does so at most once a minute. */
export const NEVER_MS = 60_000

/** Returns the state to continue from. A state of another version or node is discarded, and a stored time in the future becomes `now`. */
function adoptState(before: State | undefined, { input: { self, now }, events }: PlanContext): State {
  if (before?.version === 1 && before.self === self) return { ...before, at: Math.min(before.at, now) }
  if (before !== undefined) {
    const message = `expected version 1 of ${self}, got version ${before.version} of ${before.self}: starting without it, and no node is disconnected because of it`
    events.push({ type: 'state_discarded', message })
  }
  return emptyState(self, now)
}

/** Advances the topology's clock, folds in the new observations and works out the standing of each node. */
function observe(topology: string, asked: PlanTopology, before: State, context: PlanContext): Evaluation {
  const { input, linked, events } = context
  const { policy, observations, mesh = 'full' } = asked
  const emitFor =
    (about: { topology: string; source?: string }): Emit =>
    (type, message, node) =>
      events.push({ ...about, type, ...(node !== undefined && { node }), message })
  const intervalMs = asked.intervalMs > 0 ? asked.intervalMs : NEVER_MS
  const known = ownEntry(before.topologies, topology) ?? NEW_TOPOLOGY
  const clock = known.clock + Math.min(Math.max(0, input.now - before.at), intervalMs)
  const sources: TopologyState['sources'] = {}
  for (const source of new Set(observations.map((observation) => observation.source))) {
    if (asked.sources.includes(source)) continue
    emitFor({ topology, source })('source_unknown', 'its observation is ignored: add its id to sources of the topology')
  }
  let isFirstAnswer = false
  for (const id of asked.sources) {
    const source = workingCopy(ownEntry(known.sources, id) ?? UNHEARD, input.now, linked)
    sources[id] = source
    const foldContext = { ...context, clock, intervalMs, policy, mesh, emit: emitFor({ topology, source: id }) }
    const news = observations.filter((observation) => observation.source === id)
    for (const observation of news.toSorted((a, b) => a.at - b.at)) {
      const dialable = withDialable(observation, asked, input)
      fold(source, dialable, foldContext)
      if (dialable.updates !== undefined) applyUpdates(source, dialable.updates, foldContext)
    }
    isFirstAnswer ||= source.answeredAt !== undefined && ownEntry(known.sources, id)?.answeredAt === undefined
  }
  // Only now can this source omit a node. What the other sources counted before is too old to remove the node at its first answer.
  if (isFirstAnswer) countAnew(sources)
  const confirm = confirmOf(policy, periodOf(Object.values(sources), intervalMs))
  const removalClocks = known.removalClocks.filter((at) => clock - at < confirm)
  const state = { ...known, clock, sources, removalClocks }
  return evaluate({ state, policy, mesh, intervalMs, emit: emitFor({ topology }), dialable: asked }, input.self)
}
