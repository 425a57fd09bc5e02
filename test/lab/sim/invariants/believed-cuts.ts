import type { NodeName } from '../../../../core/model/node-name.ts'
import type { Plan, PlanInput } from '../../../../core/plan/types.ts'
import type { Finding, Invariant } from '../invariant.ts'
import type { AgentRecord } from '../agent-record.ts'
import type { AgentView } from '../world.ts'
import { checkEachPlan } from './each-plan.ts'

/** Compares each removal with what the sources answered to the agent. Counts the responses that omitted the node. */
export const believedCuts: Invariant = {
  name: '(a) A node is disconnected only if it has been missing for long enough, or is leaving.',
  watch(world, report) {
    return checkEachPlan((record, agent, input, plan) => {
      const finding = check(record, agent, input, plan)
      if (finding !== undefined) report({ ...finding, plan })
    })(world)
  },
}

function check(record: AgentRecord, agent: AgentView, input: PlanInput, plan: Plan): Finding | undefined {
  const links = new Set(input.links)
  const { self, intervalMs, policy } = agent
  const removals = plan.events.flatMap(({ type, node }) =>
    type === 'member_absent' && node !== undefined ? [node] : [],
  )
  const own = input.isController ? [] : [self]
  const isBudgeted = removals.length > 0 && isWithinBudget(record, agent, new Set([...links, ...own]), removals)
  const wantedMs = isBudgeted ? Math.max(policy.grace, 3 * intervalMs) : policy.confirm
  // Each response after the first counts for one interval at most.
  const wanted = 1 + Math.ceil(wantedMs / intervalMs)
  for (const node of removals) {
    for (const { left, completes } of record.sourcesOf(node)) {
      const missed = completes - (left.get(node)?.completes ?? completes)
      if (missed >= Math.max(wanted, policy.misses)) continue
      const why = `${missed} answers omitted it, ${wanted} are needed`
      return { message: `${self} removes ${node}: ${why} (within the budget: ${isBudgeted})` }
    }
  }
  const decided = new Set([...record.removed, ...removals])
  for (const { node, reason } of plan.disconnect) {
    const isReported = record.sourcesOf(node).some(({ leaving, left }) => leaving.has(node) || left.has(node))
    if (reason === 'absent' ? decided.has(node) : isReported) continue
    return { message: `${self} cuts ${node} (${reason}), and no answer is a reason for it` }
  }
  const isLeaving = record.sourcesOf(self).some(({ leaving, left }) => leaving.has(self) || left.has(self))
  if (plan.leave && !decided.has(self) && !isLeaving && !input.leaving)
    return { message: `${self} leaves, and no answer is a reason for it` }
  return undefined
}

function isWithinBudget(
  record: AgentRecord,
  { self, policy }: AgentView,
  linked: ReadonlySet<NodeName>,
  removals: readonly NodeName[],
): boolean {
  const known = record.known()
  if (linked.has(self)) known.add(self)
  const absent = [...known].filter((node) => {
    const sources = record.sourcesOf(node)
    // Mass-removal protection does not count nodes that are leaving, or that only a failing or suspect source omits.
    const isOut = sources.every(({ listed, leaving, outcome, doubted }) => {
      return !listed.has(node) && !leaving.has(node) && outcome === 'complete' && !doubted
    })
    return sources.length > 0 && isOut && linked.has(node) && !record.removed.has(node)
  })
  const recent = record.removedAt.length
  const members = known.size + recent
  return Math.max(absent.length, removals.length) + recent <= Math.max(1, Math.floor(policy.budget * members))
}
