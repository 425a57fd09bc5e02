import { RollcallError } from '../common/error.ts'
import type { NodeName } from '../model/node-name.ts'
import type { Plan, PlanInput } from './types.ts'
import { confirmOf, type Policy } from '../model/policy.ts'
import { knownNodes, ownEntry, periodOf, type SourceState, type State, type TopologyState } from './state.ts'

interface Checked {
  /** The state before the plan. */
  readonly before: State
  readonly input: PlanInput
  /** The connected nodes, with this node itself. */
  readonly linked: ReadonlySet<NodeName>
}

/**
 * Throws `plan_contradiction` if a plan breaks a promise of rollcall. It counts everything again from the returned state, without the code
 * that decided. So a mistake in that code disconnects no node.
 */
export function checkPlan({ connect, disconnect, recheckAt, state }: Plan, { before, input, linked }: Checked): void {
  if (!(recheckAt > input.now)) fail('recheckAt has passed')
  for (const { node } of connect) if (linked.has(node)) fail(`${node} is connected, and is to be dialled`)
  if (disconnect.length > 0) {
    const known = new Set([before, state].flatMap(({ topologies }) => knownNodes(...Object.values(topologies))))
    for (const { node } of disconnect) {
      if (!linked.has(node) || node === input.self) fail(`${node} is to be disconnected, and has no connection`)
      if (!known.has(node)) fail(`${node} is to be disconnected, and no source ever listed it`)
    }
  }
  for (const [topology, after] of Object.entries(state.topologies)) {
    const removedBefore = new Set(ownEntry(before.topologies, topology)?.removed)
    const going = after.removed.filter((node) => !removedBefore.has(node))
    const asked = ownEntry(input.topologies, topology)
    if (going.length > 0 && asked !== undefined) checkRemovals(going, after, { ...asked, linked, self: input.self })
  }
}

function checkRemovals(
  going: readonly NodeName[],
  after: TopologyState,
  given: { policy: Policy; intervalMs: number; linked: ReadonlySet<NodeName>; self: NodeName },
): void {
  const { policy, intervalMs, linked, self } = given
  const sources = Object.values(after.sources).map((source) => ({ source, listed: new Set(source.listed) }))
  const leftOutBy = (node: NodeName) => sources.flatMap(({ source }) => (node in source.missing ? [source] : []))
  // A source that only listens says nothing about a node that it does not hear.
  const judgesOf = (node: NodeName) => leftOutBy(node).filter(({ listens }) => !listens)
  const isSure = ({ outcome, doubted }: SourceState) => outcome === 'complete' && !doubted
  const isAbsent = (node: NodeName) => {
    const judges = judgesOf(node)
    const isListed = sources.some(({ source, listed }) => listed.has(node) || source.answeredAt === undefined)
    return judges.length > 0 && judges.every(isSure) && !isListed
  }
  const isConfirmed = (node: NodeName) => {
    const judges = judgesOf(node)
    const periodMs = periodOf(judges, intervalMs)
    return judges.every(({ missing }) => (missing[node]?.missedMs ?? 0) >= confirmOf(policy, periodMs))
  }
  const wrong = going.find((node) => !isAbsent(node))
  if (wrong !== undefined) fail(`${wrong} is removed, and a source lists it, fails or is doubted`)

  const removed = new Set(after.removed)
  const isLeaving = (node: NodeName) => sources.some(({ source }) => node in source.leavingClocks)
  const staying = [...new Set([self, ...knownNodes(after)])].filter((node) => {
    return linked.has(node) && !removed.has(node) && !isLeaving(node)
  })
  const lately = after.removalClocks.length
  const members = staying.length + lately
  const absent = staying.filter(isAbsent).length + lately
  const budget = Math.max(1, Math.floor(policy.budget * members))
  const counted = `${absent} of ${members} members are left out`
  if (absent > budget && absent > policy.limit * members) fail(`${going.length} are removed, and ${counted}`)
  if ((members < 4 || absent > budget) && !going.every(isConfirmed)) {
    fail(`${going.length} are removed unconfirmed, and ${counted}`)
  }
}

function fail(what: string): never {
  const advice = 'nothing is changed; this is a bug of rollcall, please report it'
  throw new RollcallError(
    'plan_contradiction',
    `[plan] expected a plan that keeps the rules, got one where ${what}: ${advice}`,
  )
}
