// The state that one call of `plan` passes to the next. Agents store it and the discovery function sends it over HTTP,
// so a change of its fields needs a new version with a migration.
import type { HostPort } from '../common/host-port.ts'
import type { ErrorInfo } from '../common/error.ts'
import type { NodeName } from '../model/node-name.ts'
import type { Remarks } from '../model/notice.ts'

/**
 * What `plan` remembers, as plain JSON. Fields that end in `At` are ms since the Unix epoch. Fields that end in `Clock` are ms on the
 * topology's own `clock`. That clock runs only while plans are made, so a suspended machine or a changed system time does not count.
 */
export interface State {
  readonly version: 1
  readonly self: NodeName
  /** `now` of the plan that wrote this state. */
  readonly at: number
  readonly topologies: Record<string, TopologyState>
  /**
   * Known peers without a connection, and connected peers that still have a backoff penalty. In a full mesh, a known peer without an entry was
   * connected. In a partial mesh, each connected neighbour has an entry.
   */
  readonly peers: Record<NodeName, PeerState>
}

/** What `plan` remembers of one topology. */
export interface TopologyState {
  /** Observed time in ms. Each plan adds the time since the last plan, at most one interval. */
  clock: number
  /** The `formed` of the last report. */
  formed: boolean
  sources: Record<string, SourceState>
  /** Nodes whose removal is decided and that are still connected, and this node itself if it is removed. */
  removed: NodeName[]
  /** When each removal of the last `confirm` was decided. */
  removalClocks: number[]
  /** When so many connections were last lost at once that they were redialled without backoff. */
  blamelessClock?: number
  /** With `mesh: { degree }`: when each surplus connection, which neither side had chosen, was closed. */
  surplusClocks?: Record<NodeName, number>
  /** Conditions that still hold and were reported: each gives one event only. */
  reported: ('guard' | 'limit' | 'self_not_listed' | 'source_blocks_removal')[]
}

/**
 * What `plan` remembers of one source. Its times answer three questions:
 * - Was this observation applied already? `at` and `ahead`.
 * - Is it a new response, or a cached copy? `statedAt` and `hold`.
 * - How old is the last response? Reports use `answeredAt`, and the rules use `answeredClock`.
 */
export interface SourceState extends Remarks {
  /** The newest `at` of an applied observation. */
  at?: number
  /** The `at` of the newest applied observation that was dated in the future. It must not count a second time. */
  ahead?: number
  outcome?: 'complete' | 'partial' | 'failed'
  error?: ErrorInfo
  /** The last response was `complete` but is suspect, so it removes no node. */
  doubted?: true
  /** Until when the responses are suspect because the source is flapping. */
  doubtedUntilClock?: number
  /** When the source last responded, `complete` or `partial`. */
  answeredAt?: number
  answeredClock?: number
  /** When the origin made the last response that counted. This is before `answeredAt` if it came from a cache. */
  statedAt?: number
  /** The TTL, unrelated to the `hold` of a plan: the longest one of a response, in ms, in the window that began at `sinceClock`, and in the window before. */
  hold?: { ms: number; beforeMs: number; sinceClock: number }
  /** The TTL is so long that a removal takes longer than `grace`. This was reported. */
  slow?: true
  /** The source listens for nodes on a network. Not hearing a node does not show that it is gone. */
  listens?: true
  /** How many entries of the last response were not valid members. */
  skipped?: number
  /** The nodes in the last response. */
  listed: NodeName[]
  /** The nodes that an earlier response listed and the last one did not. */
  missing: Record<NodeName, Missing>
  /** What the source says about nodes. `meant`: the topology's `mesh.to` matches the node. */
  details: Record<NodeName, { id?: string; address?: HostPort; meant?: true }>
  /** The nodes that the source reported as leaving, and since when. */
  leavingClocks: Record<NodeName, number>
  /** The last two nodes that the source dropped and then listed again while their connections stayed up. */
  returnedClocks: Record<NodeName, number>
}

/** A node that a source listed earlier and no longer lists. */
export interface Missing {
  /** When the source last listed the node. */
  namedClock: number
  /** How many trusted responses in a row have not listed it, and the time that they span. */
  misses: number
  missedMs: number
  /** The node has been connected the whole time since then. */
  linked?: true
}

/** The counts of a node whose grace period has not begun. */
export const NO_MISSES = { misses: 0, missedMs: 0 }

/** What `plan` remembers of one peer and its dials. */
export interface PeerState {
  /** The number of dials since the last connection. */
  attempt: number
  /** When the dial in flight started. */
  dialledAt?: number
  /** When the peer was last dialled. Before the first dial, when it began to wait. */
  turnAt?: number
  /** Only in a state from before 0.4.0, where it lengthened the backoff. `plan` drops it. */
  refusedAt?: number
  /** When a new id last cleared this state. */
  renewedAt?: number
  /** The peer is not dialled before this time. */
  retryAt?: number
  /** The exponent of the backoff at `penaltyAt`: see backoff.ts. */
  penalty?: number
  penaltyAt?: number
  /** The peer was connected once. */
  lost?: true
  /** The peer is connected now. */
  linked?: true
}

/**
 * Returns the period of the slowest of these sources, in ms: the polling interval, or its TTL if that is longer. A source gives one new
 * response per period.
 */
export function periodOf(sources: readonly SourceState[], intervalMs: number): number {
  return sources.reduce((longest, { hold }) => Math.max(longest, hold?.ms ?? 0, hold?.beforeMs ?? 0), intervalMs)
}

/** Whether a source's last response is complete and not suspect, so that it counts toward removals. */
export function isTrusted({ outcome, doubted }: Pick<SourceState, 'outcome' | 'doubted'>): boolean {
  return outcome === 'complete' && !doubted
}

/** Sets fields, and deletes those that are undefined: the state is the same before and after JSON. Returns the record. */
export function update<T extends object>(record: T, fields: { [Key in keyof T]?: T[Key] | undefined }): T {
  for (const key in fields) {
    const value = fields[key]
    if (value !== undefined) record[key] = value
    else if (key in record) delete record[key]
  }
  return record
}

/** Makes a state without any topology or peer. */
export function emptyState(self: NodeName, now: number): State {
  return { version: 1, self, at: now, topologies: {}, peers: {} }
}

/** The state of a topology that was never observed. */
export const NEW_TOPOLOGY: Readonly<TopologyState> = {
  clock: 0,
  formed: false,
  sources: {},
  removed: [],
  removalClocks: [],
  reported: [],
}

/** The state of a source that has not responded yet. */
export const NEW_SOURCE: Readonly<SourceState> = {
  listed: [],
  missing: {},
  details: {},
  leavingClocks: {},
  returnedClocks: {},
}

/** Returns the record's own entry for `key`. A key may be any string: a topology may be called `constructor`. */
export function ownEntry<Value>(record: Readonly<Record<string, Value>>, key: string): Value | undefined {
  return Object.hasOwn(record, key) ? record[key] : undefined
}

/** The nodes that a source of these topologies lists or listed, each once. */
export function knownNodes(...topologies: (TopologyState | undefined)[]): NodeName[] {
  const lists: NodeName[][] = []
  for (const topology of topologies) {
    for (const { listed, missing } of Object.values(topology?.sources ?? {}))
      lists.push([...listed, ...Object.keys(missing)])
  }
  // A single source lists each node once, so no set is needed. Building one is most of the cost for 100,000 nodes.
  return lists.length > 1 ? [...new Set(lists.reduce((all, list) => all.concat(list)))] : (lists[0] ?? [])
}

/** Whether any source listed the node, as far as the state remembers. */
export function isKnown(state: State, node: NodeName): boolean {
  return Object.values(state.topologies).some(({ sources }) =>
    Object.values(sources).some(({ listed, missing }) => Object.hasOwn(missing, node) || listed.includes(node)),
  )
}

/**
 * Copies the state of a source so that it can be changed. Times in the future become `now`, and `linked` is removed from nodes that are not
 * connected.
 */
export function workingCopy(source: SourceState, now: number, linked: ReadonlySet<NodeName>): SourceState {
  const copy: SourceState = {
    ...source,
    missing: dictionary(
      Object.entries(source.missing).map(([node, missing]) => {
        if (!missing.linked || linked.has(node)) return [node, missing]
        const { linked: _gone, ...rest } = missing
        return [node, rest]
      }),
    ),
    leavingClocks: { ...source.leavingClocks },
    returnedClocks: { ...source.returnedClocks },
  }
  return notAfter(now, ['at', 'answeredAt', 'statedAt'], copy)
}

/** Caps these time fields at `latest`. Returns the record. */
export function notAfter<Key extends string, T extends { [Time in Key]?: number }>(
  latest: number,
  times: Key[],
  record: T,
): T {
  for (const time of times) if ((record[time] ?? 0) > latest) Object.assign(record, { [time]: latest })
  return record
}

/**
 * Does the same as `Object.fromEntries`, ten times faster for many keys. V8 makes a hidden class for each new key, and stops doing so after
 * a deletion.
 */
export function dictionary<Value>(entries: readonly (readonly [string, Value])[]): Record<string, Value> {
  if (entries.length < 3) return Object.fromEntries(entries)
  const filled: Record<string, Value | undefined> = { a: undefined, b: undefined }
  delete filled.a
  delete filled.b
  for (const [key, value] of entries) filled[key] = value
  return filled as Record<string, Value>
}
