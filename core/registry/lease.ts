// The rules of the registry's leases, as pure functions. A store (memory, SQLite, a Durable Object, DynamoDB, PostgreSQL) only persists the
// {@link Lease} and {@link RegistryClock} records that they return.
//
// A node registers with a TTL and renews every third of it. When it deregisters, its lease becomes a tombstone that lists it as `leaving`. An
// outage of the registry must not look like the loss of all nodes, so these invariants hold:
// - Time in which no node could write does not count against a lease, up to one TTL.
// - An expired lease stays expired until its node registers again.
// - The list is `partial` while the store is younger than one TTL, or has seen no renewal for half a TTL.
import { RollcallError } from '../common/error.ts'
import { type HealthReport, isAtRest, receiveReport, type StoredReport } from '../health/report.ts'
import { byName, FAILING, isRunning, type Member } from '../model/member.ts'
import type { NodeName } from '../model/node-name.ts'
import {
  addClaim,
  areComparable,
  type Claimant,
  type DuplicateNotice,
  duplicateOf,
  liveClaimants,
  noticeFor,
} from '../health/claimants.ts'
import { MIN_TTL_MS } from '../protocol/limits.ts'

/** What a process says about itself. With `failing` it runs, but its check fails. */
export type OwnStatus = Member['status'] | 'failing'

/** What a node sends when it registers or renews its lease. */
export interface Claim {
  readonly node: NodeName
  /** A random string for each incarnation (start) of the node. It distinguishes a restarted node from the previous one. */
  readonly id: string
  /** The name of the caller's token. */
  readonly by?: string | undefined
  /** The requested TTL in ms. If absent or longer than the registry's TTL, the registry's applies. */
  readonly ttlMs?: number | undefined
  /** With `replaced`, the node only says that it still runs, and leaves the lease to the id that holds it. */
  readonly status?: OwnStatus | 'replaced' | undefined
  readonly address?: Member['address'] | undefined
  readonly meta?: Member['meta'] | undefined
  readonly report?: HealthReport | undefined
  /** The node keeps no connections to its peers, so it has nothing to report. */
  readonly connectionless?: boolean | undefined
  /** The node only calls the others. It holds a lease, but no list has it. */
  readonly gateway?: boolean | undefined
  /** The node is about to stop, and renews as `leaving` until the others know that. */
  readonly draining?: boolean | undefined
  /** The same for all worker processes of one service: see workers.ts. */
  readonly workerGroup?: string | undefined
}

/** What a store keeps about one node, as plain JSON. */
export interface Lease {
  /** The name of the token that registered the node. A stored lease may lack it. */
  readonly by?: string | undefined
  readonly member: Member & { readonly id: string }
  /** When this incarnation registered, in ms since the Unix epoch. A stored lease may lack it. */
  readonly since?: number | undefined
  /** When this name first registered, if that was before `since`. Read it with {@link firstAtOf}. */
  readonly firstAt?: number | undefined
  readonly ttlMs: number
  /** When the lease expires, on the registry's clock at the time of the write: see {@link RegistryClock}. */
  readonly expiresAt: number
  /** The clock's `extendedMs` at the time of the write. Later extensions are added to `expiresAt`. */
  readonly extendedMs: number
  /** The node has deregistered. Others see it as `leaving` until `expiresAt`, which deregistration extends by one TTL. */
  readonly left?: true
  /** When the service lost its socket, if its witnesses have confirmed a crash: see crashes.ts. */
  readonly crashedAt?: number | undefined
  /** An instance has confirmed that the lease has expired without a leave: see losses.ts. */
  readonly lost?: true | undefined
  /** The member that has replaced this lost node, once that member has left. */
  readonly replacedBy?: { readonly node: NodeName; readonly firstAt: number } | undefined
  /** The last report of this incarnation. It is not part of `member`, so it changes no list and no revision. */
  readonly report?: StoredReport | undefined
  /** As in the last claim. */
  readonly connectionless?: true | undefined
  /** As in the last claim. */
  readonly gateway?: true | undefined
  /** Present while more than one id has recently registered under this name. */
  readonly claimants?: readonly Claimant[] | undefined
  /** The worker processes under this name, oldest first: see workers.ts. */
  readonly workers?: readonly Worker[] | undefined
}

/** One worker process of a service, as plain JSON. It expires like a lease. */
export interface Worker extends Pick<Lease, 'expiresAt' | 'extendedMs'> {
  readonly id: string
  readonly group: string
  readonly status: OwnStatus | 'left'
}

/** What a store keeps about its own time, as plain JSON. Leases run only while nodes can reach the registry to renew them. */
export interface RegistryClock {
  /** Since when the store has been writable, in ms since the Unix epoch. For one TTL after that it may not know every node. */
  readonly since: number
  readonly lastWriteAt: number
  /** The total extension of all leases in ms, for the periods in which no node could write. */
  readonly extendedMs: number
  /** The last extension applies only to leases whose unextended expiry is after this time. The others had already expired. */
  readonly endedBy?: number | undefined
}

/** A registry at one instant: its clock, the current time, and its lease TTL in ms. */
export interface RegistryInstant {
  readonly clock: RegistryClock
  readonly now: number
  readonly ttlMs: number
}

/** The result of a claim or a release. Without `write`, there is nothing to store. */
export interface LeaseChange {
  readonly ttlMs: number
  readonly write?: { readonly lease: Lease; readonly clock: RegistryClock }
  /** Set if another running node has the claim's name. */
  readonly duplicate?: DuplicateNotice | undefined
}

/** Whether the list of registered nodes is complete. */
export type RegistryOutcome = { outcome: 'complete'; reason?: string } | { outcome: 'partial'; reason: string }

/** For how long a lease that has expired without a leave is kept, and counts as a loss, in ms. */
export const LOSS_MS = 3_600_000

/** Creates the clock of a new store. */
export function startClock(now: number): RegistryClock {
  return { since: now, lastWriteAt: now, extendedMs: 0 }
}

/**
 * Registers a node or renews its lease. Skips the write while more than three quarters of the TTL remain and nothing else has changed. Throws
 * `left` if the node has deregistered with this id.
 */
export function claim(given: Claim, current: Lease | undefined, at: RegistryInstant): LeaseChange {
  const { node, id, status, report } = given
  const ttlMs = Math.max(MIN_TTL_MS, Math.min(given.ttlMs ?? at.ttlMs, at.ttlMs))
  const alive = current !== undefined && remainingMs(current, at) > 0 ? current : undefined
  if (alive?.left === true && alive.member.id === id) throw alreadyLeft(node)
  const held = alive?.left ? undefined : alive
  const isReplaced = status === 'replaced'
  if (held && isReplaced && !areComparable(held.member.id, id)) return { ttlMs }
  // A node that drains must not take the name back from its successor.
  if (held && given.draining && held.member.id !== id) return { ttlMs }
  if (held?.ttlMs === ttlMs && isRedundant(given, held, at)) return { ttlMs }

  const own = { id, at: at.now, ttlMs, hasPeers: hasPeers(report) }
  const before = claimantsOf(held, at.now)
  const claimants = addClaim(before, own, isReplaced)
  const duplicate = noticeFor(own, claimants)
  const holder = claimants.find((each) => each.id === held?.member.id && each.id !== id)
  // Each change of the id makes all nodes plan again, so between duplicates the lease moves only to the one with peers.
  const isKnownDuplicate = duplicate !== undefined && before.some((each) => each.id === id)
  const keepsHolder = holder && (isReplaced || (isKnownDuplicate && (holder.hasPeers || !own.hasPeers)))
  const content = held && keepsHolder ? held : contentOf(given, held, { now: at.now, ttlMs })
  const clock = advance(at)
  const times = { ttlMs, expiresAt: at.now + ttlMs, extendedMs: clock.extendedMs }
  const firstAt = current && !isDeletable(current, at) ? firstAtOf(current) : at.now
  const isFirst = firstAt === firstAtOf(content)
  const lease = withClaimants({ ...content, ...times, ...(!isFirst && { firstAt }) }, claimants)
  return { ttlMs, write: { lease, clock }, ...(duplicate && { duplicate }) }
}

/** The error for a claim with an id that has deregistered. */
export function alreadyLeft(node: NodeName): RollcallError {
  const message = `${node} has already deregistered with this id. Use a new id each time the node starts.`
  return new RollcallError('left', message)
}

/**
 * A skipped renewal at most doubles the time between two writes, which must stay below half a TTL: see `isIdle`. While
 * the registry is idle, as after the system clock was set back, no lease gets shorter, and only a write ends that.
 */
function isRedundant(given: Claim, held: Lease, at: RegistryInstant): boolean {
  return (
    !isIdle(at) &&
    held.crashedAt === undefined &&
    remainingMs(held, at) > (held.ttlMs * 3) / 4 &&
    JSON.stringify(held.member) === JSON.stringify(memberOf(given)) &&
    Boolean(held.connectionless) === Boolean(given.connectionless) &&
    Boolean(held.gateway) === Boolean(given.gateway) &&
    !addsReport(given, held, at.now) &&
    !held.claimants?.some(({ overlapSince }) => overlapSince !== undefined)
  )
}

/** The part of a lease that describes its holder, after that holder's claim. */
function contentOf(
  given: Claim,
  held: Lease | undefined,
  { now, ttlMs }: { now: number; ttlMs: number },
): Pick<Lease, 'member' | 'since' | 'by' | 'report' | 'connectionless' | 'gateway'> {
  const { id, by, connectionless, gateway } = given
  const own = held?.member.id === id ? held : undefined
  const since = own === undefined ? now : own.since
  const earlier = own?.report && now - own.report.at <= ttlMs ? own.report : undefined
  const report = given.report === undefined ? own?.report : receiveReport(given.report, earlier, now)
  return {
    member: memberOf(given),
    since,
    ...(by && { by }),
    ...(report && { report }),
    ...(connectionless && { connectionless }),
    ...(gateway && { gateway }),
  }
}

/** When a name first registered, in ms since the Unix epoch. A restart or an expired lease does not change that. */
export function firstAtOf({ firstAt, since }: Pick<Lease, 'firstAt' | 'since'>): number {
  return firstAt ?? since ?? 0
}

/** When the holder of a lease last renewed it, in ms since the Unix epoch. */
export function renewedAt({ expiresAt, ttlMs }: Lease): number {
  return expiresAt - ttlMs
}

/** The ids that may be running under a lease's name, oldest first. */
export function claimantsOf(lease: Lease | undefined, now: number): Claimant[] {
  if (lease === undefined || lease.left) return []
  const { member, expiresAt, ttlMs, report, claimants } = lease
  const all = claimants ?? [{ id: member.id, at: expiresAt - ttlMs, ttlMs, hasPeers: hasPeers(report) }]
  return liveClaimants(all, now).filter(({ id }) => !hasCrashed(id, lease))
}

/** Whether this id holds the lease, and has crashed. */
export function hasCrashed(id: string, { member, crashedAt }: Lease): boolean {
  return crashedAt !== undefined && member.id === id
}

function withClaimants({ claimants: _before, ...lease }: Lease, claimants: readonly Claimant[]): Lease {
  return claimants.length > 1 ? { ...lease, claimants } : lease
}

function hasPeers(report: HealthReport | undefined): boolean {
  return (report?.connected ?? 0) > 0
}

/** Whether a claim's report is worth a write of its own. A report counts for one TTL. */
function addsReport({ report }: Claim, { report: stored, ttlMs }: Lease, now: number): boolean {
  return report !== undefined && (!isAtRest(stored, report) || now - (stored?.at ?? 0) > ttlMs / 4)
}

/** Returns the member that a claim describes. */
export function memberOf({ node, status = 'up', id, address, meta }: Claim): Lease['member'] {
  const member = { node, status: 'up' as const, id, ...(address && { address }), ...(meta && { meta }) }
  return status === 'replaced' ? member : withStatus(member, status)
}

/** Returns a member with another status. Members are compared as JSON, so `failing` is last, as in a stored row. */
export function withStatus({ failing: _before, ...member }: Lease['member'], status: OwnStatus): Lease['member'] {
  return status === 'failing' ? { ...member, ...FAILING } : { ...member, status }
}

/**
 * Ends a node's lease and leaves a tombstone. There is nothing to write if the node is unknown or has already deregistered. Throws `replaced` if
 * a newer incarnation holds the lease. If another node runs under the name, that one keeps or gets the lease.
 */
export function release(
  { node, id }: Pick<Claim, 'node' | 'id'>,
  current: Lease | undefined,
  at: RegistryInstant,
): LeaseChange {
  if (current === undefined) return { ttlMs: at.ttlMs }
  if (remainingMs(current, at) <= 0) {
    // A node that was frozen or cut off can still leave, and is then no longer lost.
    const endsLoss = current.member.id === id && canBeLost(current)
    return { ttlMs: at.ttlMs, ...(endsLoss && { write: { lease: endLoss(current), clock: at.clock } }) }
  }
  const remaining = withoutDuplicate(id, current, at.now)
  if (remaining !== undefined) return { ttlMs: current.ttlMs, write: { lease: remaining, clock: advance(at) } }
  if (current.member.id !== id) {
    throw new RollcallError('replaced', `${node} has restarted and is now registered with a different id.`)
  }
  if (current.left === true) return { ttlMs: current.ttlMs }
  const clock = advance(at)
  const member = withStatus(current.member, 'leaving')
  const expiresAt = at.now + remainingMs(current, at) + current.ttlMs
  const { crashedAt: _overruled, ...rest } = current
  return {
    ttlMs: current.ttlMs,
    write: { lease: { ...rest, member, expiresAt, extendedMs: clock.extendedMs, left: true }, clock },
  }
}

/** Whether the expiry of a lease is a loss. A gateway is not a member, and a node that is leaving has said so. */
export function canBeLost({ member, gateway }: Lease): boolean {
  return isRunning(member) && !gateway
}

/** Turns the lease of a lost node into a tombstone that has expired, which a store then deletes. */
export function endLoss(lease: Lease): Lease {
  return { ...lease, member: withStatus(lease.member, 'leaving'), left: true }
}

/** The lease after one of several running nodes has left. A tombstone would take the others out of the cluster. */
function withoutDuplicate(id: string, current: Lease, now: number): Lease | undefined {
  const claimants = claimantsOf(current, now)
  const others = claimants.filter((each) => each.id !== id)
  const successor = others.at(-1)
  if (successor === undefined || others.length === claimants.length) return undefined
  const isDuplicate = duplicateOf(claimants) !== undefined
  if (current.member.id !== id) return isDuplicate ? withClaimants(current, others) : undefined
  // After a plain restart, the older ids have stopped.
  if (!isDuplicate && successor !== claimants.at(-1)) return undefined
  const member = { ...withStatus(current.member, 'up'), id: successor.id }
  const times = { since: now, firstAt: firstAtOf(current) }
  return withClaimants({ ...current, member, ...times, report: undefined, connectionless: undefined }, others)
}

/**
 * Lists the nodes with a lease, sorted by name and without the gateways. `partial` if the store may not know all nodes:
 * it is new, or no node has renewed for a while.
 */
export function listLeases(leases: Iterable<Lease>, at: RegistryInstant): RegistryOutcome & { members: Member[] } {
  const members = [...leases]
    .filter((lease) => remainingMs(lease, at) > 0)
    .flatMap((lease) => listedMemberOf(lease) ?? [])
  members.sort(byName)
  const completeness = outcomeAt(at)
  return {
    ...completeness,
    members,
    ...(members.length === 0 && completeness.outcome === 'complete' && { reason: 'no node is registered' }),
  }
}

/** The member that a lease adds to the list. A gateway's adds none. */
export function listedMemberOf(lease: Lease | undefined): Member | undefined {
  if (lease === undefined || lease.gateway) return undefined
  return lease.crashedAt === undefined ? lease.member : { ...withStatus(lease.member, 'leaving'), crashed: true }
}

/** Whether the registry knows every node now, and if not, why. */
export function outcomeAt(at: RegistryInstant): RegistryOutcome {
  const { clock, now, ttlMs } = at
  if (now - clock.since < ttlMs) {
    return {
      outcome: 'partial',
      reason: 'the registry has just started or resumed, and knows all nodes only after one lease TTL',
    }
  }
  if (isIdle(at)) return { outcome: 'partial', reason: 'no node has renewed its lease for half a TTL' }
  return { outcome: 'complete' }
}

/** The remaining time of a lease in ms; 0 or less if it has expired. An expired lease stays expired until its node registers again. */
export function remainingMs(lease: Pick<Lease, 'expiresAt' | 'extendedMs'>, at: RegistryInstant): number {
  const extendedMs = extendedMsAt(at) - lease.extendedMs
  // If nodes renew too rarely, each renewal extends all leases. The leases of stopped nodes must still expire.
  const left = lease.expiresAt + Math.min(extendedMs, at.ttlMs) - at.now
  return extendedMs > 0 && lease.expiresAt - lease.extendedMs <= (endedByAt(at) ?? -Infinity) ? Math.min(left, 0) : left
}

/**
 * Whether a store must write the clock after a change. While its other fields are unchanged, it is enough to write `lastWriteAt` every tenth of
 * a TTL.
 */
export function isClockDue(stored: RegistryClock | undefined, clock: RegistryClock, ttlMs: number): boolean {
  if (stored?.since !== clock.since || stored.extendedMs !== clock.extendedMs) return true
  return Math.abs(clock.lastWriteAt - stored.lastWriteAt) >= ttlMs / 10
}

/** Whether a store may delete the lease. It waits one more TTL, for the instances whose clock is behind. */
export function isDeletable(lease: Lease, at: RegistryInstant): boolean {
  return remainingMs(lease, at) + keptMs(lease) <= -at.ttlMs
}

/** For how long a lease is still needed after it has expired, in ms. */
export function keptMs(lease: Lease): number {
  return canBeLost(lease) ? LOSS_MS : 0
}

/** Returns the clock after a write at `now`. */
function advance(at: RegistryInstant): RegistryClock {
  const { clock, now, ttlMs } = at
  const silentMs = now - clock.lastWriteAt
  // The store was unreachable for longer than a TTL, or the system clock was set back. Every running node registers again within one TTL.
  const since = silentMs > ttlMs || silentMs < -ttlMs / 2 ? now : clock.since
  const lastWriteAt = isIdle(at) ? now : Math.max(now, clock.lastWriteAt)
  return { since, lastWriteAt, extendedMs: extendedMsAt(at), endedBy: endedByAt(at) }
}

/**
 * The current `endedBy`. An outage is noticed only after half a TTL without a write. Leases that expired by then are no longer listed, and must
 * not come back.
 */
function endedByAt(at: RegistryInstant): number | undefined {
  const { clock, ttlMs } = at
  return isIdle(at) ? clock.lastWriteAt + ttlMs / 2 - clock.extendedMs : clock.endedBy
}

/**
 * The total extension so far. Time without a write does not count against leases, up to one TTL, so that those of stopped nodes still expire. If
 * the system clock was ahead and was set back, leases are shortened by the same amount. Otherwise they would last until the clock reaches the
 * wrong time again.
 */
export function extendedMsAt(at: RegistryInstant): number {
  return at.clock.extendedMs + (isIdle(at) ? Math.min(at.now - at.clock.lastWriteAt, at.ttlMs) : 0)
}

/**
 * Nodes renew every third of a TTL, so half a TTL without a renewal means that no node could renew. A last renewal that far in the future means
 * that the system clock was set back; the clock skew between instances of a function is smaller.
 */
export function isIdle({ clock, now, ttlMs }: RegistryInstant): boolean {
  return Math.abs(now - clock.lastWriteAt) > ttlMs / 2
}
