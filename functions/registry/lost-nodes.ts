// Applies the rules of core/registry/losses.ts to a store. It records each confirmed loss in its lease, so that a new
// instance gives the same verdict at once, and does not log the expiry again.
import {
  canBeLost,
  endLoss,
  type Lease,
  type RegistryClock,
  type RegistryInstant,
  remainingMs,
  renewedAt,
} from '../../core/registry/lease.ts'
import { acknowledged, findLosses, isOpen, type Loss, recordOf } from '../../core/registry/losses.ts'
import { isCronScript } from '../../core/health/claimants.ts'
import type { OpenLoss } from '../../core/health/registry.ts'
import type { LeaseStore } from '../stores/store.ts'
import type { Expiries } from './expiries.ts'
import type { LeaseReports } from './lease-reports.ts'

/** The lost nodes of one registry. */
export interface LostNodes {
  /** Call it after each read of the store. Rejects if a write fails, which the next call repeats. */
  record(): Promise<void>
  /** The nodes that nobody has replaced, as of the last read and of the registrations since. */
  list(now: number): OpenLoss[]
  /** Ends the losses of the nodes that `includes`, and returns their names. Throws `store_unavailable`. */
  acknowledge(includes: (node: string) => boolean): Promise<string[]>
}

interface LostNodesParts {
  readonly change: LeaseStore['change']
  readonly known: Pick<LeaseReports, 'all' | 'written'>
  readonly expiries: Pick<Expiries, 'isPending'>
  readonly isShared: boolean
  readonly instantOf: (clock: RegistryClock) => RegistryInstant
  /** The instant of the last read, if there was one. */
  readonly lastRead: () => RegistryInstant | undefined
}

// A crash loop with ever new names would otherwise fill the store for an hour.
const MAX_LOSSES = 10_000
// DynamoDB takes three requests for each write, and the renewals of the survivors must get through meanwhile.
const SHARED_BATCH = 50

/** Creates the lost nodes of a registry. */
export function createLostNodes(parts: LostNodesParts): LostNodes {
  const { change, known, expiries, isShared, instantOf, lastRead } = parts
  const batchSize = isShared ? SHARED_BATCH : Infinity

  function losses(): Loss[] {
    const at = lastRead()
    return at ? findLosses(known.all(), at) : []
  }

  /** A crash is recorded only then, because the service may be listed again, and needs its whole lease. */
  function hasExpired(lease: Lease): boolean {
    const at = lastRead()
    return at !== undefined && remainingMs(lease, at) <= 0
  }

  async function rewrite(lease: Lease): Promise<void> {
    const { write } = await change(lease.member.node, (current, clock) => {
      // Since the read, the node may have returned, or another instance may have ended the loss.
      const isSame = current?.expiresAt === lease.expiresAt && current.crashedAt === lease.crashedAt
      const isOutdated = !isSame || !canBeLost(current) || (current.replacedBy && canBeLost(lease))
      // The clock of the read may predate an outage that has extended the lease.
      const endsCrash = lease.crashedAt !== undefined && !lease.left && !canBeLost(lease)
      const isAlive = !endsCrash && remainingMs(lease, instantOf(clock)) > 0
      // The clock stays, because it must show when a node has last got through.
      return isOutdated || isAlive ? { ttlMs: lease.ttlMs } : { ttlMs: lease.ttlMs, write: { lease, clock } }
    })
    if (write) known.written(write.lease)
  }

  return {
    async record() {
      const confirmed = losses().filter(({ lease }) => hasExpired(lease) && !expiries.isPending(lease.member.node))
      const records = confirmed.map((loss, index) => (index < MAX_LOSSES ? recordOf(loss) : endLoss(loss.lease)))
      const batch = records.filter((lease) => lease !== undefined).slice(0, batchSize)
      await Promise.all(batch.map(rewrite))
    },

    list(now) {
      return losses()
        .filter(isOpen)
        .map(({ lease }) => ({
          node: lease.member.node,
          address: lease.member.address,
          ageMs: Math.max(0, now - renewedAt(lease)),
          ...(lease.crashedAt !== undefined && { crashed: true as const }),
          isConfirmed: lease.crashedAt !== undefined || !expiries.isPending(lease.member.node),
          canLeave: !isCronScript(lease.member.id),
        }))
    },

    async acknowledge(includes) {
      const open = losses().filter((loss) => isOpen(loss) && includes(loss.lease.member.node))
      const ended = open.map(({ lease }) => acknowledged(lease))
      while (ended.length > 0) await Promise.all(ended.splice(0, batchSize).map(rewrite))
      return open.map(({ lease }) => lease.member.node).sort()
    },
  }
}
