import type { DisconnectReason, HoldReason, Plan, PlanContext, PlanTopologyReport } from './types.ts'
import { countAnew } from './observe.ts'
import type { NodeName } from '../model/node-name.ts'
import { confirmOf, graceOf } from '../model/policy.ts'
import { noteGuard } from './report.ts'
import { type Evaluation, isGoing, type Standing } from './node-status.ts'

type Absent = Standing & { kind: 'absent' }

/** A topology whose removals are decided. */
export interface Judged extends Evaluation {
  /** Set while nodes are kept because more are omitted than the budget allows. */
  readonly guard: PlanTopologyReport['guard']
  /** For how much longer the sources must omit a node, in ms. */
  readonly leftMs: (standing: Absent) => number
  /** Connections to end because there are too many. */
  readonly surplus?: readonly NodeName[]
}

/** What one topology decides about a connection. Without `cut` and `hold`, it wants the connection. */
interface Verdict {
  cut?: DisconnectReason
  hold?: { reason: HoldReason; until?: number }
}

// If topologies have different reasons, the first one of this list is given.
const CUTS: readonly DisconnectReason[] = ['leaving', 'absent', 'not_chosen']

/**
 * Removes the connected nodes that were omitted for long enough: for `grace` within the budget, for `confirm` beyond it and in a small mesh, and never
 * beyond the limit. The time is the same for all of them, so that no agent chooses other nodes than its neighbour.
 */
export function removeDue(evaluation: Evaluation, { input, linked }: PlanContext): Judged {
  const { state, policy, known, knowsSelf, emit } = evaluation
  const standings = new Map(evaluation.standings)
  const absent = [...standings].flatMap(([node, each]) =>
    each.kind === 'absent' && linked.has(node) ? { node, ...each } : [],
  )
  const recent = state.removalClocks.length
  // A listed node that cannot be reached does not make this mesh larger.
  const isStaying = (node: NodeName) => linked.has(node) && !isGoing(standings.get(node))
  const members = absent.length && known.filter(isStaying).length + recent + (knowsSelf || input.isController ? 0 : 1)
  const isRaised = absent.length + recent > Math.max(1, Math.floor(policy.budget * members))
  const isLimited = isRaised && absent.length + recent > policy.limit * members
  const leftMs = ({ missedMs, periodMs }: Absent) =>
    Math.max(graceOf(policy, periodMs), isRaised || members < 4 ? confirmOf(policy, periodMs) : 0) - missedMs

  const due = absent.filter((each) => !isLimited && leftMs(each) <= 0)
  for (const { node } of due) {
    state.removed.push(node)
    state.removalClocks.push(state.clock)
    standings.set(node, { kind: 'removed' })
    emit('member_absent', 'no source lists it any more', node)
  }
  const until = input.now + absent.reduce((longest, each) => Math.max(longest, leftMs(each)), 0)
  const counts = { absent: absent.length, members, until, ...(isLimited && { limited: isLimited }) }
  const guard = isRaised && due.length < absent.length ? counts : undefined
  // When fewer nodes are omitted later, each of them must be omitted for the full time again.
  if (guard?.limited) countAnew(state.sources, (node) => standings.get(node)?.kind === 'absent')
  noteGuard(guard, evaluation)
  return { ...evaluation, standings, guard, leftMs }
}

/** Why is a connected node not removed? Each line has one answer, and the first that fits counts. */
function verdictOf(node: NodeName, judged: Judged, { input: { now }, due }: PlanContext): Verdict {
  const { policy, state, intervalMs, guard } = judged
  const standing = judged.standings.get(node)
  const hold = (reason: HoldReason): Verdict => ({ hold: { reason } })
  const cut = (reason: DisconnectReason) => (policy.disconnect === 'never' ? hold('policy') : { cut: reason })
  function holdFor(ms: number, reason: HoldReason): Verdict {
    // Only an answer can add to the time for which a node is omitted.
    due(now + (reason === 'leaving' ? Math.min(ms, intervalMs) : intervalMs))
    return { hold: { reason, until: now + Math.max(0, ms) } }
  }
  if (judged.surplus?.includes(node)) return cut('not_chosen')
  if (standing === undefined) return judged.awaitsAnswer ? hold('source_failed') : {}
  if (standing.kind === 'removed') return cut('absent')
  if (standing.kind === 'source_failed' || standing.kind === 'doubted') return hold(standing.kind)
  if (standing.kind === 'leaving') {
    const drainMs = standing.sinceClock + policy.drain - state.clock
    return standing.unsure ? hold('leaving') : drainMs > 0 ? holdFor(drainMs, 'leaving') : cut('leaving')
  }
  if (guard !== undefined) return guard.limited ? hold('limit') : holdFor(judged.leftMs(standing), 'budget')
  // `misses` is only the name of the first answers of the grace. Programs and metrics know it.
  return standing.misses < policy.misses ? hold('misses') : holdFor(judged.leftMs(standing), 'grace')
}

/** Decides about this node itself: it leaves when every topology that ever listed it has removed it. */
export function selfVerdict(topologies: readonly Judged[], context: PlanContext): 'wanted' | 'leaving' | 'gone' {
  const knowing = topologies.filter(({ knowsSelf, awaitsAnswer }) => knowsSelf || awaitsAnswer)
  const kept = knowing.map((each) => verdictOf(context.input.self, each, context)).filter(({ cut }) => !cut)
  if (knowing.length === 0 || kept.some(({ hold }) => hold?.reason !== 'leaving')) return 'wanted'
  return kept.length > 0 ? 'leaving' : 'gone'
}

/** Plans the disconnects: connected nodes that a source listed once. Every topology that knows the node has a veto. */
export function planCuts(topologies: readonly Judged[], context: PlanContext): Pick<Plan, 'disconnect' | 'hold'> {
  const disconnect: Plan['disconnect'] = []
  const hold: Plan['hold'] = []
  for (const node of new Set(topologies.flatMap(({ standings, surplus = [] }) => [...standings.keys(), ...surplus]))) {
    if (!context.linked.has(node) || node === context.input.self) continue
    const knows = ({ standings, awaitsAnswer, knowing }: Judged) =>
      standings.has(node) || awaitsAnswer || knowing(node).length > 0
    const verdicts = topologies.filter(knows).map((each) => verdictOf(node, each, context))
    const reason = CUTS.find((each) => verdicts.some(({ cut }) => cut === each))
    const [held] = verdicts.flatMap((verdict) => verdict.hold ?? [])
    if (held !== undefined) hold.push({ node, ...held })
    else if (reason !== undefined && verdicts.every(({ cut }) => cut)) disconnect.push({ node, reason })
  }
  return { disconnect, hold }
}
