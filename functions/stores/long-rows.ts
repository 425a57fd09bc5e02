// Spares a busy store the row of each renewal. It writes a *long row*, whose lease lasts many TTLs, and keeps the
// renewals in memory. The stored clock stays within a tenth of a TTL of the last renewal, so after a restart each long
// row counts as renewed at that time. Invariant: a restart may lengthen a lease by about a TTL, and never shortens one.
import { type Lease, type RegistryClock, renewedAt } from '../../core/registry/lease.ts'
import { isAtRest } from '../../core/health/report.ts'

/** A lease as it is stored. A long row has the TTL that the node was granted in `grantedMs`. */
export type Row = Lease & { readonly grantedMs?: number }

/** The value in the clock's row. */
export interface StoredClock {
  readonly clock: RegistryClock
  /** The alarm needs it, because it runs without a request and so without the topology's config. */
  readonly ttlMs: number
}

// A node that keeps renewing gets a new row after this many TTLs.
const LONG_TTLS = 20

/** Whether a lease differs from the one before only in its times. */
export function isPlainRenewal(before: Lease | undefined, lease: Lease): boolean {
  if (before === undefined || lease.left || lease.claimants) return false
  const { report } = lease
  // A restart dates the report anew, so it must have come with this renewal.
  if (report && !(report.at === renewedAt(lease) && isAtRest(before.report, report))) return false
  const contentOf = (each: Lease) => JSON.stringify({ ...asRenewed(each, 0, 0), report: undefined })
  return contentOf(before) === contentOf(lease)
}

/** The row that stands for the next renewals of a lease. */
export function longRowOf(lease: Lease): Row {
  const ttlMs = LONG_TTLS * lease.ttlMs
  return { ...lease, ttlMs, expiresAt: renewedAt(lease) + ttlMs, grantedMs: lease.ttlMs }
}

/** The lease of a row after a restart. `clock` must have the last write that the rows show. */
export function leaseOf({ grantedMs, ...lease }: Row, { clock, ttlMs }: StoredClock): Lease {
  if (grantedMs === undefined) return lease
  // The margin goes into the TTL, because the next restart would take a later renewal for the last write.
  return asRenewed({ ...lease, ttlMs: grantedMs + ttlMs / 10 }, clock.lastWriteAt, clock.extendedMs)
}

function asRenewed(lease: Lease, at: number, extendedMs: number): Lease {
  const { report, workers } = lease
  const times = { expiresAt: at + lease.ttlMs, extendedMs }
  return {
    ...lease,
    ...times,
    ...(report && { report: { ...report, at } }),
    ...(workers && { workers: workers.map((worker) => ({ ...worker, ...times })) }),
  }
}
