// The reports and duplicate names in a registry's leases, so that the health needs no read of its own from the store.
import { type Duplicate, duplicateOf } from '../../core/health/claimants.ts'
import { claimantsOf, type Lease } from '../../core/registry/lease.ts'
import { processIdsOf } from '../../core/registry/workers.ts'
import type { KeptReport } from '../../core/health/evidence.ts'
import { isLate } from '../../core/health/report.ts'

/** The leases that this instance has last read or written. */
export interface LeaseReports {
  readonly reportOf: (node: string) => KeptReport | undefined
  readonly duplicateOf: (node: string, now: number) => Duplicate | undefined
  readonly isConnectionless: (node: string) => boolean
  readonly processIdsOf: (node: string) => string[] | undefined
  /** All of them, including those that have expired. */
  all(): Lease[]
  leaseOf(node: string): Lease | undefined
  written(lease: Lease): void
  /** Starts a read of the store. Call the result with the leases that it has returned. */
  reread(): (leases: readonly Lease[]) => void
}

/** Creates the reports of a registry that is read once per `intervalMs`, which a reload can change. */
export function createLeaseReports(intervalMs: () => number): LeaseReports {
  // `read` is the number of reads that had started when the lease was written or read.
  const known = new Map<string, { lease: Lease; read: number }>()
  let reads = 0

  return {
    reportOf(node) {
      const { report, ttlMs = 0 } = known.get(node)?.lease ?? {}
      // A renewal at another instance shows only after the next read.
      return report && { report, until: report.at + ttlMs + intervalMs() }
    },

    duplicateOf(node, now) {
      const lease = known.get(node)?.lease
      return lease?.claimants && duplicateOf(claimantsOf(lease, now))
    },

    processIdsOf(node) {
      const lease = known.get(node)?.lease
      return lease && processIdsOf(lease)
    },

    isConnectionless: (node) => known.get(node)?.lease.connectionless === true,

    all: () => Array.from(known.values(), ({ lease }) => lease),
    leaseOf: (node) => known.get(node)?.lease,

    written(lease) {
      const { node } = lease.member
      // The store's responses to two writes can arrive in either order.
      if (!isLate(lease.report?.at, known.get(node)?.lease.report?.at)) known.set(node, { lease, read: reads })
    },

    reread() {
      const begun = ++reads
      return (leases) => {
        // The store may have made its list before it had the leases that were written since.
        for (const [node, { read }] of known) if (read < begun) known.delete(node)
        for (const lease of leases) {
          if (!known.has(lease.member.node)) known.set(lease.member.node, { lease, read: begun })
        }
      }
    },
  }
}
