import type { Dialable } from '../model/allowlist.ts'
import type { NodeName } from '../model/node-name.ts'
import type { Emit, PlanInput } from './types.ts'
import type { MeshShape } from '../model/mesh-shape.ts'
import { confirmOf, graceOf, type Policy } from '../model/policy.ts'
import { isTrusted, knownNodes, ownEntry, periodOf, type SourceState, type State, type TopologyState } from './state.ts'

/** The standing of a node in one topology; a node that is listed and up has none. `periodMs` is the period of its slowest source. */
export type Standing =
  /**
   * `unsure`: the node may have started again. No source that reported it leaving gives an answer that counts, or another source lists it as
   * up.
   */
  | { kind: 'leaving'; sinceClock: number; listed: boolean; unsure: boolean }
  /** Every source that ever listed the node omits it now. The numbers are the smallest of all sources. */
  | { kind: 'absent'; misses: number; missedMs: number; periodMs: number }
  /** The removal is decided. It holds until a source lists the node again. */
  | { kind: 'removed' }
  /** A source omits the node, but a source that listed it is failing, or a source has never answered. */
  | { kind: 'source_failed'; missedMs: number; periodMs: number }
  /** A source that omits the node is in doubt, or lists only some nodes. */
  | { kind: 'doubted' }

type Sources = readonly SourceState[]

/** Whether a node is leaving or removed. */
export function isGoing(standing: Standing | undefined): boolean {
  return standing?.kind === 'leaving' || standing?.kind === 'removed'
}

/** One topology during a call of `plan`, with the standing of each node. Only its `state` changes. */
export interface Evaluation {
  readonly state: TopologyState
  readonly policy: Policy
  readonly mesh: MeshShape
  /** The interval in ms; 1 minute if the config says `never`. */
  readonly intervalMs: number
  /** Adds an event about the topology. */
  readonly emit: Emit
  /** The sources that list or listed a node. */
  readonly knowing: (node: NodeName) => Sources
  /** A source has never answered, for example because it has a new name in the config. It may list any node. */
  readonly awaitsAnswer: boolean
  /** Which nodes may be dialled. */
  readonly dialable: Dialable
  /** Every node that any source of the topology lists or listed, each once. */
  readonly known: readonly NodeName[]
  /** The standings of the known nodes that are not simply listed and up. */
  readonly standings: ReadonlyMap<NodeName, Standing>
  /** Whether any source lists or listed this node itself. */
  readonly knowsSelf: boolean
}

/** Returns a function that finds the sources that list or listed a node. */
function indexOf(sources: Sources): (node: NodeName) => Sources {
  const listedBy = new Map<SourceState, ReadonlySet<NodeName>>()
  function lists(source: SourceState, node: NodeName): boolean {
    const listed = listedBy.get(source) ?? new Set(source.listed)
    listedBy.set(source, listed)
    return listed.has(node)
  }
  return (node) => sources.filter((source) => node in source.missing || lists(source, node))
}

/** Works out the standing of each node. A node that is listed again is not removed any more, and one that started again is not leaving. */
export function evaluate(
  topology: Omit<Evaluation, 'knowing' | 'awaitsAnswer' | 'known' | 'standings' | 'knowsSelf'>,
  self: NodeName,
): Evaluation {
  const { state } = topology
  const sources = Object.values(state.sources)
  const [knowing, known, standings] = [indexOf(sources), knownNodes(state), new Map<NodeName, Standing>()]
  const awaitsAnswer = sources.some(({ answeredAt }) => answeredAt === undefined)
  const evaluation = { knowing, known, standings, awaitsAnswer, knowsSelf: known.includes(self), ...topology }
  state.removed = state.removed.filter((node) => {
    const all = knowing(node)
    // This node has closed its own connections. An answer in doubt is no reason to open them again.
    return all.length > 0 && all.every(({ missing, doubted }) => node in missing && (!doubted || node === self))
  })
  for (const { leavingClocks } of sources) for (const node of Object.keys(leavingClocks)) endLeaving(node, evaluation)
  const removed = new Set(state.removed)
  // Look at each node once, however many sources omit it.
  const named = sources.flatMap(({ missing, leavingClocks }) => [
    ...Object.keys(missing),
    ...Object.keys(leavingClocks),
  ])
  for (const node of new Set(named)) {
    const standing = standingOf(node, removed.has(node), evaluation)
    if (standing !== undefined) standings.set(node, standing)
  }
  return evaluation
}

function standingOf(node: NodeName, removed: boolean, evaluation: Evaluation): Standing | undefined {
  const all = evaluation.knowing(node)
  // Only a damaged state has such a node. Without this check, every source of an empty list would omit it.
  if (all.length === 0) return undefined
  // A source that only listens counts for the nodes that it hears.
  const heard = all.filter((source) => !isSilentAbout(node, source, evaluation))
  const judges = heard.length > 0 ? heard : all
  const naming = judges.filter((source) => names(source, node))
  const saying = judges.filter(({ leavingClocks }) => node in leavingClocks)
  if (saying.length > 0) {
    const sinceClock = Math.min(...saying.map(({ leavingClocks }) => leavingClocks[node] ?? 0))
    // An answer that is partial or in doubt may omit a node that has started again. A source that listens would hear it.
    const isGone = naming.length === 0 && saying.some((source) => source.listens === true || isTrusted(source))
    const unsure = !isGone && !saying.some((source) => naming.includes(source))
    return { kind: 'leaving', sinceClock, listed: judges.some(({ missing }) => !(node in missing)), unsure }
  }
  if (naming.length > 0) return undefined
  if (removed) return { kind: 'removed' }
  const periodMs = periodOf(judges, evaluation.intervalMs)
  const counts = (key: 'misses' | 'missedMs') => judges.map(({ missing }) => missing[node]?.[key] ?? 0)
  if (evaluation.awaitsAnswer || judges.some(({ outcome }) => outcome === 'failed')) {
    return { kind: 'source_failed', missedMs: Math.max(...counts('missedMs')), periodMs }
  }
  if (!judges.every(isTrusted)) return { kind: 'doubted' }
  return { kind: 'absent', misses: Math.min(...counts('misses')), missedMs: Math.min(...counts('missedMs')), periodMs }
}

/** Whether a source that knows a node answers, and lists it. */
function names({ outcome, missing }: SourceState, node: NodeName): boolean {
  return outcome !== 'failed' && !(node in missing)
}

/**
 * Clears `leaving` for a node that has started again. This happens when a healthy source lists the node as up, while the source that
 * reported it leaving has not listed it for long, or fails.
 */
function endLeaving(node: NodeName, { policy, intervalMs, state, knowing }: Evaluation): void {
  const knowers = knowing(node)
  if (!knowers.some((source) => names(source, node) && !(node in source.leavingClocks))) return
  const waitMs = Math.max(policy.drain, graceOf(policy, periodOf(knowers, intervalMs)))
  for (const { outcome, missing, leavingClocks, answeredClock = 0 } of knowers) {
    const namedClock = missing[node]?.namedClock ?? (outcome === 'failed' ? answeredClock : state.clock)
    if (state.clock - namedClock >= waitMs) delete leavingClocks[node]
  }
}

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
export function forgetClock(node: NodeName, { policy, knowing }: Evaluation): number {
  const all = knowing(node)
  const namedClock = Math.max(
    ...all.map(({ missing, answeredClock = 0 }) => missing[node]?.namedClock ?? answeredClock),
  )
  const isOmitted = all.some(({ outcome }) => outcome !== 'failed') && !all.some((source) => names(source, node))
  return namedClock + (isOmitted ? Math.min(policy.confirm, policy.stale) : policy.stale)
}

/** Deletes nodes from the state of a topology and of its sources. */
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
