// Detects two running nodes with one name. A lease remembers its *claimants*: the ids that have registered under its
// name within their TTL. At rest there is one, and nothing is stored.
//
// After a restart, one request of the old process can still arrive. So a name is a duplicate only when an id has twice
// renewed after a newer one, or has said itself that a newer one has replaced it.
//
// Invariant: of two claimants, at most one is told to stop dialling. That takes another whose last request had a peer,
// and a claimant is told only in response to a request without one.

/** One id that has registered under a name, as plain JSON. Times are in ms since the Unix epoch. */
export interface Claimant {
  readonly id: string
  /** When it last registered or renewed. */
  readonly at: number
  readonly ttlMs: number
  readonly hasPeers: boolean
  /** Whether a newer id has registered or renewed since `at`. */
  readonly isOvertaken?: boolean | undefined
  /** When it first renewed after a newer id. */
  readonly overlapSince?: number | undefined
  /** For how long it is known to have run beside a newer id. Absent while one late request explains the overlap. */
  readonly overlapMs?: number | undefined
}

/** What is known about a name that several running nodes have. */
export interface Duplicate {
  /** False while a deploy can explain the overlap. */
  readonly lasting: boolean
}

/** What the response to a registration tells one of those nodes. */
export interface DuplicateNotice extends Duplicate {
  /** For how long it should dial nobody while it has no peer, in ms. Its dial would displace the one that has peers. */
  readonly pauseMs: number
}

/** The likely causes of a duplicate name, and the repair. */
export const DUPLICATE_ADVICE =
  'The name may have a loopback address or a shared host name, an old node may still run, or one node may register ' +
  'twice. Give each node its own name.'

// How long an old node may run beside its replacement. A listed node may take as long to stop (gaps.ts).
const DEPLOY_MS = 60_000
const MAX_CLAIMANTS = 8
// The ids of `rollcall once` and `cron.sh`. They end with the node's incarnation, if the job knows it.
const JOB_ID = /^((?:once|cron)-?)\d*$/

/** The claimants whose TTL has not passed. The clock may have been set back. */
export function liveClaimants(claimants: readonly Claimant[], now: number): Claimant[] {
  return claimants.filter(({ at, ttlMs }) => Math.abs(now - at) < ttlMs)
}

/** Whether two ids differ only if their nodes do. One node can have a service, and cron jobs of several releases. */
export function areComparable(first: string, second: string): boolean {
  return JOB_ID.exec(first)?.[1] === JOB_ID.exec(second)?.[1]
}

/** Whether an id is that of `cron.sh`, which cannot leave. */
export function isCronScript(id: string): boolean {
  return JOB_ID.exec(id)?.[1]?.startsWith('cron') ?? false
}

/** Records a registration among the claimants, which are sorted oldest first. */
export function addClaim(before: readonly Claimant[], own: Claimant, isReplaced: boolean): Claimant[] {
  const comparable = before.filter(({ id }) => areComparable(id, own.id))
  const index = comparable.findIndex(({ id }) => id === own.id)
  const earlier = comparable[index]
  // The oldest stay. Otherwise many nodes with one name would each be forgotten before their next renewal.
  if (earlier === undefined) return [...comparable.slice(0, MAX_CLAIMANTS - 1).map(overtake), own]
  const renewed = { ...own, ...overlapOf(earlier, own.at, isReplaced) }
  return [...comparable.slice(0, index).map(overtake), renewed, ...comparable.slice(index + 1)]
}

function overtake(claimant: Claimant): Claimant {
  return { ...claimant, isOvertaken: true }
}

function overlapOf(earlier: Claimant, now: number, isReplaced: boolean): Partial<Claimant> {
  const { isOvertaken, overlapSince, overlapMs } = earlier
  if (!isOvertaken) return { overlapSince, overlapMs }
  if (overlapSince !== undefined) return { overlapSince, overlapMs: now - overlapSince }
  return { overlapSince: now, ...(isReplaced && { overlapMs: 0 }) }
}

/** Returns undefined unless these live claimants show several running nodes. */
export function duplicateOf(claimants: readonly Claimant[]): Duplicate | undefined {
  // The overlap of the newest was with an id that has gone.
  const overlaps = claimants.slice(0, -1).flatMap(({ overlapMs }) => overlapMs ?? [])
  return overlaps.length > 0 ? { lasting: Math.max(...overlaps) >= DEPLOY_MS } : undefined
}

/** What to tell the claimant that has just renewed. */
export function noticeFor(own: Claimant, claimants: readonly Claimant[]): DuplicateNotice | undefined {
  const duplicate = duplicateOf(claimants)
  const connected = own.hasPeers ? [] : claimants.filter(({ hasPeers }) => hasPeers)
  const pauses = connected.map(({ at, ttlMs }) => Math.floor(ttlMs - Math.max(0, own.at - at)))
  return duplicate && { ...duplicate, pauseMs: Math.max(0, ...pauses) }
}
