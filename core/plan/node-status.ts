// Combines what all sources of a topology say about a node into one status. Any working source that lists a node keeps it, and any source
// that is failing or suspect puts its removal on hold.
import type { Dialable } from '../model/allowlist.ts'
import type { NodeName } from '../model/node-name.ts'
import type { Emit, PlanInput } from './types.ts'
import type { MeshShape } from '../model/mesh-shape.ts'
import { confirmOf, graceOf, type Policy } from '../model/policy.ts'
import { isTrusted, knownNodes, ownEntry, periodOf, type SourceState, type State, type TopologyState } from './state.ts'

/** The status of a node in one topology. A node that is listed and up has none. `periodMs` is the period of its slowest source. */
export type NodeStatus =
  /**
   * `unsure`: the node may have restarted. No source that reported it as leaving has a trusted response, or another source lists it as up.
   */
  | { kind: 'leaving'; sinceClock: number; listed: boolean; unsure: boolean }
  /** Every source that ever listed the node has dropped it. The counts are the smallest of all sources. */
  | { kind: 'absent'; misses: number; missedMs: number; periodMs: number }
  /** The removal is decided. It holds until a source lists the node again. */
  | { kind: 'removed' }
  /** No working source lists the node, but one that listed it is failing, or a source has never responded. */
  | { kind: 'source_failed'; missedMs: number; periodMs: number }
  /** The node is missing from a response that is suspect or partial. */
  | { kind: 'doubted' }

type Sources = readonly SourceState[]

/** Whether a node is leaving or removed. */
export function isDeparting(status: NodeStatus | undefined): boolean {
  return status?.kind === 'leaving' || status?.kind === 'removed'
}

/** One topology during a call of `plan`, with the status of each node. Only its `state` changes. */
export interface Evaluation {
  readonly state: TopologyState
  readonly policy: Policy
  readonly mesh: MeshShape
  /** The interval in ms; 1 minute if the config says `never`. */
  readonly intervalMs: number
  /** Adds an event about the topology. */
  readonly emit: Emit
  /** The sources that list or listed a node. */
  readonly sourcesOf: (node: NodeName) => Sources
  /** A source has never responded, for example because it has a new name in the config. It may list any node. */
  readonly hasPendingSource: boolean
  /** Which nodes may be dialled. */
  readonly dialable: Dialable
  /** Every node that any source of the topology lists or listed, each once. */
  readonly known: readonly NodeName[]
  /** The statuses of the known nodes that are not simply listed and up. */
  readonly statuses: ReadonlyMap<NodeName, NodeStatus>
  /** Whether any source lists or listed this node itself. */
  readonly knowsSelf: boolean
}

/** Returns a function that finds the sources that list or listed a node. */
function indexByNode(sources: Sources): (node: NodeName) => Sources {
  const listedBy = new Map<SourceState, ReadonlySet<NodeName>>()
  function lists(source: SourceState, node: NodeName): boolean {
    const listed = listedBy.get(source) ?? new Set(source.listed)
    listedBy.set(source, listed)
    return listed.has(node)
  }
  return (node) => sources.filter((source) => node in source.missing || lists(source, node))
}

/** Derives the status of each node. A node that is listed again is no longer removed, and one that has restarted is no longer leaving. */
export function evaluate(
  topology: Omit<Evaluation, 'sourcesOf' | 'hasPendingSource' | 'known' | 'statuses' | 'knowsSelf'>,
  self: NodeName,
): Evaluation {
  const { state } = topology
  const sources = Object.values(state.sources)
  const sourcesOf = indexByNode(sources)
  const known = knownNodes(state)
  const statuses = new Map<NodeName, NodeStatus>()
  const hasPendingSource = sources.some(({ answeredAt }) => answeredAt === undefined)
  const evaluation = { sourcesOf, known, statuses, hasPendingSource, knowsSelf: known.includes(self), ...topology }
  state.removed = state.removed.filter((node) => {
    const all = sourcesOf(node)
    // If this node itself was removed, it has closed its connections. A suspect response is not a reason to reopen them.
    return all.length > 0 && all.every(({ missing, doubted }) => node in missing && (!doubted || node === self))
  })
  for (const { leavingClocks } of sources)
    for (const node of Object.keys(leavingClocks)) clearLeavingAfterRestart(node, evaluation)
  const removed = new Set(state.removed)
  // Check each node once, however many sources have dropped it.
  const notable = sources.flatMap(({ missing, leavingClocks }) => [
    ...Object.keys(missing),
    ...Object.keys(leavingClocks),
  ])
  for (const node of new Set(notable)) {
    const status = statusOf(node, removed.has(node), evaluation)
    if (status !== undefined) statuses.set(node, status)
  }
  return evaluation
}

function statusOf(node: NodeName, removed: boolean, evaluation: Evaluation): NodeStatus | undefined {
  const all = evaluation.sourcesOf(node)
  // Only a corrupt state has such a node. Without this check, `every` over no sources would find it absent.
  if (all.length === 0) return undefined
  // A source that only listens counts for the nodes that it hears.
  const heard = all.filter((source) => !isSilentAbout(node, source, evaluation))
  const deciding = heard.length > 0 ? heard : all
  const listing = deciding.filter((source) => listsNode(source, node))
  const reportingLeave = deciding.filter(({ leavingClocks }) => node in leavingClocks)
  if (reportingLeave.length > 0) {
    const sinceClock = Math.min(...reportingLeave.map(({ leavingClocks }) => leavingClocks[node] ?? 0))
    // A partial or suspect response may lack a node that has restarted. A listening source would hear it.
    const isGone = listing.length === 0 && reportingLeave.some((source) => source.listens === true || isTrusted(source))
    const unsure = !isGone && !reportingLeave.some((source) => listing.includes(source))
    return { kind: 'leaving', sinceClock, listed: deciding.some(({ missing }) => !(node in missing)), unsure }
  }
  if (listing.length > 0) return undefined
  if (removed) return { kind: 'removed' }
  const periodMs = periodOf(deciding, evaluation.intervalMs)
  const counts = (key: 'misses' | 'missedMs') => deciding.map(({ missing }) => missing[node]?.[key] ?? 0)
  if (evaluation.hasPendingSource || deciding.some(({ outcome }) => outcome === 'failed')) {
    return { kind: 'source_failed', missedMs: Math.max(...counts('missedMs')), periodMs }
  }
  if (!deciding.every(isTrusted)) return { kind: 'doubted' }
  return { kind: 'absent', misses: Math.min(...counts('misses')), missedMs: Math.min(...counts('missedMs')), periodMs }
}

/** Whether a source that knows a node is working and lists it. */
function listsNode({ outcome, missing }: SourceState, node: NodeName): boolean {
  return outcome !== 'failed' && !(node in missing)
}

/**
 * Clears `leaving` for a node that has restarted. This happens when a healthy source lists the node as up, while the source that
 * reported it leaving has not listed it recently, or is failing.
 */
function clearLeavingAfterRestart(node: NodeName, { policy, intervalMs, state, sourcesOf }: Evaluation): void {
  const sources = sourcesOf(node)
  if (!sources.some((source) => listsNode(source, node) && !(node in source.leavingClocks))) return
  const waitMs = Math.max(policy.drain, graceOf(policy, periodOf(sources, intervalMs)))
  for (const { outcome, missing, leavingClocks, answeredClock = 0 } of sources) {
    const namedClock = missing[node]?.namedClock ?? (outcome === 'failed' ? answeredClock : state.clock)
    if (state.clock - namedClock >= waitMs) delete leavingClocks[node]
  }
}

/** Whether a listening source has not heard a node for `confirm`. It then has no say about the node. */
function isSilentAbout(node: NodeName, source: SourceState, { policy, intervalMs, state }: Evaluation): boolean {
  const left = source.missing[node]
  if (!source.listens || left === undefined || node in source.leavingClocks) return false
  return state.clock - left.namedClock >= confirmOf(policy, periodOf([source], intervalMs))
}

/** The longest time for which other agents may still list a node that has left, in ms: the grace of the slowest topology. */
export function longestGrace(state: State, topologies: PlanInput['topologies']): number {
  const graces = Object.entries(topologies).map(([topology, { policy, intervalMs }]) => {
    const sources = Object.values(ownEntry(state.topologies, topology)?.sources ?? {})
    return graceOf(policy, periodOf(sources, intervalMs))
  })
  return Math.max(0, ...graces)
}

/** Returns when a node without a connection is forgotten unless a source lists it again, on the topology's clock. */
export function forgetAtClock(node: NodeName, { policy, sourcesOf }: Evaluation): number {
  const all = sourcesOf(node)
  const namedClock = Math.max(
    ...all.map(({ missing, answeredClock = 0 }) => missing[node]?.namedClock ?? answeredClock),
  )
  const isMissing = all.some(({ outcome }) => outcome !== 'failed') && !all.some((source) => listsNode(source, node))
  return namedClock + (isMissing ? Math.min(policy.confirm, policy.stale) : policy.stale)
}

/**
 * Deletes nodes from the state of a topology and of its sources. Nothing is kept about them, which has a cost: a dead node whose record flaps loses its
 * backoff each time, a forgotten node is no longer evidence of flapping, and a failing source that once listed it no longer protects it.
 */
export function forget(state: TopologyState, nodes: ReadonlySet<NodeName>): void {
  if (nodes.size === 0) return
  state.removed = state.removed.filter((node) => !nodes.has(node))
  for (const source of Object.values(state.sources)) {
    source.listed = source.listed.filter((node) => !nodes.has(node))
    source.details = { ...source.details }
    for (const record of [source.missing, source.details, source.leavingClocks, source.returnedClocks]) {
      for (const node of nodes) delete record[node]
    }
  }
}
