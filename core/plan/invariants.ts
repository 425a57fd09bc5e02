// An independent check of every plan. It recounts from the returned state, sharing only small accessors with the code that decided, so a bug
// in that code throws instead of disconnecting a node.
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

/** Throws `plan_contradiction` if a plan violates an invariant. */
export function checkPlan({ connect, disconnect, recheckAt, state }: Plan, { before, input, linked }: Checked): void {
  if (!(recheckAt > input.now)) fail('recheckAt has passed')
  for (const { node } of connect) if (linked.has(node)) fail(`${node} would be dialled but is connected`)
  if (disconnect.length > 0) {
    const known = new Set([before, state].flatMap(({ topologies }) => knownNodes(...Object.values(topologies))))
    for (const { node } of disconnect) {
      if (!linked.has(node) || node === input.self) fail(`${node} would be disconnected but has no connection`)
      if (!known.has(node)) fail(`${node} would be disconnected but no source ever listed it`)
    }
  }
  for (const [topology, after] of Object.entries(state.topologies)) {
    const removedBefore = new Set(ownEntry(before.topologies, topology)?.removed)
    const removals = after.removed.filter((node) => !removedBefore.has(node))
    const config = ownEntry(input.topologies, topology)
    if (removals.length > 0 && config !== undefined)
      checkRemovals(removals, after, { ...config, linked, self: input.self })
  }
}

function checkRemovals(
  removals: readonly NodeName[],
  after: TopologyState,
  given: { policy: Policy; intervalMs: number; linked: ReadonlySet<NodeName>; self: NodeName },
): void {
  const { policy, intervalMs, linked, self } = given
  const sources = Object.values(after.sources).map((source) => ({ source, listed: new Set(source.listed) }))
  const sourcesMissing = (node: NodeName) => sources.flatMap(({ source }) => (node in source.missing ? [source] : []))
  // A source that only listens says nothing about a node that it does not hear.
  const decidingSources = (node: NodeName) => sourcesMissing(node).filter(({ listens }) => !listens)
  const isTrusted = ({ outcome, doubted }: SourceState) => outcome === 'complete' && !doubted
  const isAbsent = (node: NodeName) => {
    const deciding = decidingSources(node)
    const isListed = sources.some(({ source, listed }) => listed.has(node) || source.answeredAt === undefined)
    return deciding.length > 0 && deciding.every(isTrusted) && !isListed
  }
  const isConfirmed = (node: NodeName) => {
    const deciding = decidingSources(node)
    const periodMs = periodOf(deciding, intervalMs)
    return deciding.every(({ missing }) => (missing[node]?.missedMs ?? 0) >= confirmOf(policy, periodMs))
  }
  const wrong = removals.find((node) => !isAbsent(node))
  if (wrong !== undefined) fail(`${wrong} would be removed but a source lists it, is failing or is suspect`)

  const removed = new Set(after.removed)
  const isLeaving = (node: NodeName) => sources.some(({ source }) => node in source.leavingClocks)
  const staying = [...new Set([self, ...knownNodes(after)])].filter((node) => {
    return linked.has(node) && !removed.has(node) && !isLeaving(node)
  })
  const recent = after.removalClocks.length
  const members = staying.length + recent
  const absent = staying.filter(isAbsent).length + recent
  const budget = Math.max(1, Math.floor(policy.budget * members))
  const counted = `${absent} of ${members} members are missing`
  if (absent > budget && absent > policy.limit * members) fail(`${removals.length} would be removed while ${counted}`)
  if ((members < 4 || absent > budget) && !removals.every(isConfirmed)) {
    fail(`${removals.length} would be removed unconfirmed while ${counted}`)
  }
}

function fail(what: string): never {
  throw new RollcallError(
    'plan_contradiction',
    `The plan violates an invariant: ${what}. Nothing was changed. This is a bug in rollcall; please report it.`,
  )
}
