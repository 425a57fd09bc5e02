// The leases that have expired without a leave, as far as this instance remembers them.
//
// An expiry is *confirmed* at once while other nodes renew. Otherwise it is *pending*: after an outage of the function
// or its store every lease has expired, although the nodes run. They get one TTL to return with the same id.
//
// Each instance that reads an expired lease confirms it at most once, until lost-nodes.ts has stored that.
import {
  canBeLost,
  isIdle,
  type Lease,
  LOSS_MS,
  outcomeAt,
  type RegistryInstant,
  remainingMs,
} from '../../core/registry/lease.ts'
import type { SavedState } from '../cache/saved-state.ts'

/** One expired lease, as plain JSON. */
export interface Expiry extends Pick<Lease, 'expiresAt' | 'ttlMs'> {
  readonly id: string
  readonly phase: 'pending' | 'confirmed' | 'returned'
  /** When it became pending, and once it is confirmed, from when its five minutes count. */
  readonly since: number
}

/** The expiries of one registry. */
export interface Expiries {
  /** Takes a lease that has expired, as often as it is read. */
  notice(lease: Lease, at: RegistryInstant): void
  /** Takes a lease that has not. Returns whether its node has run all through a pending expiry. */
  renew(lease: Lease): boolean
  /** Confirms the pending expiries that are due, and forgets old ones. Call it after each read of the store. */
  settle(stored: readonly Lease[], at: RegistryInstant, writeFailedAt?: number): void
  hasPending(): boolean
  isPending(node: string): boolean
  /** The nodes whose expiry was confirmed in the last five minutes, but whose lease is no longer stored. */
  unstored(): string[]
}

/** The options of {@link createExpiries}. */
export interface ExpiriesOptions {
  readonly now: () => number
  readonly saved?: SavedState | undefined
  /** With `isAlone`, no other node is renewing either. */
  readonly confirmed: (node: string, expiry: Expiry, isAlone: boolean) => void
}

// As long as the documented monitor takes to alert.
const RECENT_MS = 300_000
// A Durable Object's alarm deletes a lease within five TTLs of the end of its loss.
const SAVED_TTLS = 6
// After this many TTLs, a node may have returned and left again at other instances, while this one was frozen.
const TRACEABLE_TTLS = 3
const KEY = 'expired '

/** Creates the expiries, which `saved` carries over a restart. */
export function createExpiries({ now, saved, confirmed }: ExpiriesOptions): Expiries {
  // An alarm may save some between the start of an app and its first request.
  let restored: Map<string, Expiry> | undefined
  const known = () => (restored ??= restore(saved))
  let storedNodes = new Set<string>()
  const ageOf = (time: number) => Math.abs(now() - time)

  function enter(node: string, next: Expiry): void {
    known().set(node, next)
    if (next.phase === 'returned') return saved?.set(KEY + node, undefined, 0)
    // The stored format has only `expiresAt` for a confirmed expiry.
    saved?.set(KEY + node, next.phase === 'confirmed' ? next.expiresAt : next, LOSS_MS + SAVED_TTLS * next.ttlMs)
  }

  /** The store has the outcome. */
  function forget(node: string): void {
    if (known().delete(node)) saved?.set(KEY + node, undefined, 0)
  }

  function confirm(node: string, expiry: Expiry, isAlone: boolean): void {
    if (saved?.get(KEY + node) !== expiry.expiresAt) confirmed(node, expiry, isAlone)
    enter(node, { ...expiry, phase: 'confirmed' })
  }

  function decide(node: string, expiry: Expiry, { at, waitedMs }: { at: RegistryInstant; waitedMs: number }): void {
    // The first nodes have returned, and the others get their TTL from then.
    const isRefilling = !isComplete(at) && !isIdle(at)
    if (waitedMs < (isRefilling ? 2 : 1) * at.ttlMs) return
    if (isComplete(at) && waitedMs > TRACEABLE_TTLS * at.ttlMs) enter(node, { ...expiry, phase: 'returned' })
    else confirm(node, { ...expiry, since: now() }, isIdle(at))
  }

  return {
    notice(lease, at) {
      const { member, expiresAt, ttlMs } = lease
      const { node, id } = member
      const expiry = { id, expiresAt, ttlMs, phase: 'pending' as const, since: now() }
      if (lease.lost || !canBeLost(lease)) return forget(node)
      if (known().get(node)?.expiresAt === expiresAt) return
      // DynamoDB can keep a lease for days, and each new instance would take its expiry for news.
      if (isComplete(at)) confirm(node, { ...expiry, since: at.now + remainingMs(lease, at) }, false)
      else enter(node, expiry)
    },

    renew({ member: { node, id }, expiresAt }) {
      const expiry = known().get(node)
      // A slow read can still have the lease that has expired since.
      if (expiry === undefined || expiry.phase === 'returned' || expiry.expiresAt === expiresAt) return false
      const isPending = expiry.phase === 'pending'
      if (isPending && expiry.id !== id) confirm(node, expiry, false)
      enter(node, { ...expiry, phase: 'returned', since: now() })
      return isPending && expiry.id === id
    },

    settle(stored, at, writeFailedAt = -Infinity) {
      if (known().size === 0) return
      storedNodes = new Set(stored.map(({ member }) => member.node))
      for (const [node, expiry] of known()) {
        const ageMs = ageOf(expiry.since)
        if (expiry.phase === 'pending') decide(node, expiry, { at, waitedMs: Math.min(ageMs, ageOf(writeFailedAt)) })
        else if (ageMs >= RECENT_MS && !storedNodes.has(node)) known().delete(node)
      }
    },

    hasPending: () => [...known().values()].some(({ phase }) => phase === 'pending'),

    isPending: (node) => known().get(node)?.phase === 'pending',

    unstored() {
      const isRecent = ({ phase, since }: Expiry) => phase === 'confirmed' && ageOf(since) < RECENT_MS
      return [...known()].flatMap(([node, expiry]) => (isRecent(expiry) && !storedNodes.has(node) ? node : []))
    },
  }
}

function isComplete(at: RegistryInstant): boolean {
  return outcomeAt(at).outcome === 'complete'
}

function restore(saved: SavedState | undefined): Map<string, Expiry> {
  const expiries = new Map<string, Expiry>()
  for (const [key, value] of saved?.entries() ?? []) {
    if (!key.startsWith(KEY)) continue
    const isConfirmed = typeof value === 'number'
    const expiry = isConfirmed ? { id: '', expiresAt: value, ttlMs: 0, phase: 'confirmed', since: value } : value
    expiries.set(key.slice(KEY.length), expiry as Expiry)
  }
  return expiries
}
