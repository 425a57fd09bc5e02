// The rules for the lease of a service that has crashed, as pure functions. functions/live/witnesses.ts decides that it
// has. The lease only gets the mark `crashedAt`, which lists it as `leaving` and counts as a loss.
//
// Invariant: the mark changes neither the lease's expiry nor what the service has registered. So it can be taken back,
// and any claim drops it.
import {
  canBeLost,
  type Claim,
  type Lease,
  type LeaseChange,
  type RegistryInstant,
  remainingMs,
  renewedAt,
} from './lease.ts'

/** A process that has lost its socket at `at`, in ms since the Unix epoch. */
export interface LostSocket extends Pick<Claim, 'node' | 'id'> {
  readonly at: number
}

/** Such a process, and whether its witnesses now fail to connect. */
export interface Crash extends LostSocket {
  readonly isDown: boolean
}

/** Whether a process still holds this lease, has announced no shutdown, and has not renewed since the loss. */
export function isSilentSince(lost: LostSocket, lease: Lease | undefined, at: RegistryInstant): lease is Lease {
  const holder = lease?.workers?.find(({ id }) => id === lost.id)?.group ?? lost.id
  return lease?.member.id === holder && canBeLost(lease) && remainingMs(lease, at) > 0 && renewedAt(lease) <= lost.at
}

/** Sets or removes the mark. The clock stays, because it must show when a node has last got through. */
export function recordCrash(crash: Crash, current: Lease | undefined, at: RegistryInstant): LeaseChange {
  const isMarked = current?.crashedAt !== undefined
  if (!isSilentSince(crash, current, at) || isMarked === crash.isDown) return { ttlMs: at.ttlMs }
  const lease = { ...current, crashedAt: crash.isDown ? crash.at : undefined }
  return { ttlMs: lease.ttlMs, write: { lease, clock: at.clock } }
}
