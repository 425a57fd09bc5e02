import { RollcallError } from '../common/error.ts'
import { byName, type Member } from '../model/member.ts'
import type { NodeName } from '../model/node-name.ts'

/** What a node sends when it registers or renews its lease. */
export interface Claim {
  readonly node: NodeName
  /** A random text for each start of the node. It tells a restarted node from the one before. */
  readonly id: string
  /** The name of the caller's token. */
  readonly by?: string | undefined
  /** The wanted length of the lease in ms. Absent, or longer than the registry's own: the registry's. */
  readonly ttlMs?: number | undefined
  readonly status?: Member['status'] | undefined
  readonly address?: Member['address'] | undefined
  readonly meta?: Member['meta'] | undefined
}

/** What a store keeps about one node, as plain JSON. */
export interface Lease {
  /** The name of the token that registered the node. Absent in leases of older versions. */
  readonly by?: string | undefined
  readonly member: Member & { readonly id: string }
  /** When this start of the node registered, in ms since the Unix epoch. Absent in leases of older versions. */
  readonly since?: number | undefined
  readonly ttlMs: number
  /** When the lease ends, on the registry's clock at the time of the write: see {@link RegistryClock}. */
  readonly expiresAt: number
  /** The clock's `extendedMs` at the time of the write. Later extensions are added to `expiresAt`. */
  readonly extendedMs: number
  /** The node has left. Others see it as `leaving` until `expiresAt`, which is one lease later than before. */
  readonly left?: true
}

/** What a store keeps about its own time, as plain JSON. Leases run only while nodes can reach the registry to renew them. */
export interface RegistryClock {
  /** Since when the store can be written, in ms since the Unix epoch. For the first lease after that it does not yet know every node. */
  readonly since: number
  readonly lastWriteAt: number
  /** The total extension of all leases in ms, for the times in which no node could write. */
  readonly extendedMs: number
  /** The last extension counts only for leases that, without any extension, end after this time: the others had ended before it. */
  readonly endedBy?: number | undefined
}

/** A registry at one instant: its clock, the time, and the length of its leases in ms. */
export interface RegistryInstant {
  readonly clock: RegistryClock
  readonly now: number
  readonly ttlMs: number
}

/** The result of a claim or a release. Without `write`, there is nothing to store. */
export interface LeaseChange {
  readonly ttlMs: number
  readonly write?: { readonly lease: Lease; readonly clock: RegistryClock }
}

/** Whether a list of the registered nodes has all of them. */
export type RegistryOutcome = { outcome: 'complete'; reason?: string } | { outcome: 'partial'; reason: string }

// A lease below one second is shorter than a message and a pause of the runtime may take.
const MIN_TTL_MS = 1_000

/** Makes the clock of a new store. */
export function startClock(now: number): RegistryClock {
  return { since: now, lastWriteAt: now, extendedMs: 0 }
}

/**
 * Registers a node or renews its lease. There is nothing to write while more than three quarters of the lease are left and nothing else has
 * changed. Throws `left` for the id of a node that has left.
 */
export function claim(given: Claim, current: Lease | undefined, at: RegistryInstant): LeaseChange {
  const { node, id, by } = given
  const ttlMs = Math.max(MIN_TTL_MS, Math.min(given.ttlMs ?? at.ttlMs, at.ttlMs))
  const alive = current !== undefined && leftMs(current, at) > 0 ? current : undefined
  if (alive?.left === true && alive.member.id === id) {
    throw new RollcallError('left', `[registry] expected a new id for ${node}, got the id with which it left`)
  }
  const member = memberOf(given)
  const isSame =
    alive !== undefined && alive.left === undefined && JSON.stringify(alive.member) === JSON.stringify(member)
  // A skipped renewal at most doubles the time between two writes, which must stay below half a lease: see `isIdle`.
  if (isSame && alive.ttlMs === ttlMs && leftMs(alive, at) > (ttlMs * 3) / 4) return { ttlMs }
  const clock = advance(at)
  const since = alive?.member.id === id ? alive.since : at.now
  const lease = { member, since, ttlMs, expiresAt: at.now + ttlMs, extendedMs: clock.extendedMs, ...(by && { by }) }
  return { ttlMs, write: { lease, clock } }
}

/** Returns the member that a claim makes. */
export function memberOf({ node, status = 'up', id, address, meta }: Claim): Lease['member'] {
  return { node, status, id, ...(address && { address }), ...(meta && { meta }) }
}

/**
 * Ends a node's lease and leaves a tombstone. There is nothing to write if the node is unknown or has left already. Throws `replaced` if a
 * later start of the node holds the lease.
 */
export function release(
  { node, id }: Pick<Claim, 'node' | 'id'>,
  current: Lease | undefined,
  at: RegistryInstant,
): LeaseChange {
  if (current === undefined || leftMs(current, at) <= 0) return { ttlMs: at.ttlMs }
  if (current.member.id !== id) {
    throw new RollcallError(
      'replaced',
      `[registry] expected the id of the running ${node}, got another: it was started again since`,
    )
  }
  if (current.left === true) return { ttlMs: current.ttlMs }
  const clock = advance(at)
  const member = { ...current.member, status: 'leaving' as const }
  const expiresAt = at.now + leftMs(current, at) + current.ttlMs
  return {
    ttlMs: current.ttlMs,
    write: { lease: { ...current, member, expiresAt, extendedMs: clock.extendedMs, left: true }, clock },
  }
}

/**
 * Lists the nodes with a lease, sorted by name. `partial` if the store may not know all nodes: it is new, or no node has renewed for a
 * while.
 */
export function listLeases(leases: Iterable<Lease>, at: RegistryInstant): RegistryOutcome & { members: Member[] } {
  const members = [...leases].filter((lease) => leftMs(lease, at) > 0).map(({ member }) => member)
  members.sort(byName)
  const said = outcomeAt(at)
  return {
    ...said,
    members,
    ...(members.length === 0 && said.outcome === 'complete' && { reason: 'no node is registered' }),
  }
}

/** Whether the registry knows every node now, and if not, why. */
export function outcomeAt(at: RegistryInstant): RegistryOutcome {
  const { clock, now, ttlMs } = at
  if (now - clock.since < ttlMs) {
    return { outcome: 'partial', reason: 'the registry is younger than one lease' }
  }
  if (isIdle(at)) return { outcome: 'partial', reason: 'no node has renewed for half a lease' }
  return { outcome: 'complete' }
}

/** How long a lease still runs, in ms; 0 or less if it has ended. A lease that has ended stays so until its node registers again. */
export function leftMs(lease: Lease, at: RegistryInstant): number {
  const extendedMs = extendedMsAt(at) - lease.extendedMs
  // Where nodes renew too rarely, each renewal extends all leases. Those of stopped nodes must end nevertheless.
  const left = lease.expiresAt + Math.min(extendedMs, at.ttlMs) - at.now
  return extendedMs > 0 && lease.expiresAt - lease.extendedMs <= (endedByAt(at) ?? -Infinity) ? Math.min(left, 0) : left
}

/**
 * Whether a store must write the clock after a change. Between two changes of its other values, it is enough to write `lastWriteAt` at
 * every tenth of a lease.
 */
export function isClockDue(stored: RegistryClock | undefined, clock: RegistryClock, ttlMs: number): boolean {
  if (stored?.since !== clock.since || stored.extendedMs !== clock.extendedMs) return true
  return Math.abs(clock.lastWriteAt - stored.lastWriteAt) >= ttlMs / 10
}

/** Whether a store may delete the lease: it ended at least one lease ago, also for an instance whose clock is behind. */
export function isForgotten(lease: Lease, at: RegistryInstant): boolean {
  return leftMs(lease, at) <= -at.ttlMs
}

/** Returns the clock after a write at `now`. */
function advance(at: RegistryInstant): RegistryClock {
  const { clock, now, ttlMs } = at
  const silentMs = now - clock.lastWriteAt
  // The store was unreachable for longer than a lease, or the system clock was set back. Every running node registers again within the
  // next lease.
  const since = silentMs > ttlMs || silentMs < -ttlMs / 2 ? now : clock.since
  const lastWriteAt = isIdle(at) ? now : Math.max(now, clock.lastWriteAt)
  return { since, lastWriteAt, extendedMs: extendedMsAt(at), endedBy: endedByAt(at) }
}

/**
 * The current `endedBy`. A time without a write is noticed only after half a lease. Leases that ended by then are no longer listed, and must
 * not come back.
 */
function endedByAt(at: RegistryInstant): number | undefined {
  const { clock, ttlMs } = at
  return isIdle(at) ? clock.lastWriteAt + ttlMs / 2 - clock.extendedMs : clock.endedBy
}

/**
 * The total extension by now. Time without a write does not count against leases. This holds for one lease at most, so that stopped nodes
 * end. If the system clock was ahead and was set back, leases lose the same time. Otherwise they would last until the wrong time comes.
 */
function extendedMsAt(at: RegistryInstant): number {
  return at.clock.extendedMs + (isIdle(at) ? Math.min(at.now - at.clock.lastWriteAt, at.ttlMs) : 0)
}

/**
 * Nodes renew every third of a lease. Half a lease without a renewal means that no node could renew. A last renewal that is as far in the
 * future means that the system clock was set back; instances of a function differ by less.
 */
function isIdle({ clock, now, ttlMs }: RegistryInstant): boolean {
  return Math.abs(now - clock.lastWriteAt) > ttlMs / 2
}
