// Remembers that a registry has refused a node for lack of room. Such a node is not a member, so only this shows it in
// the health. The refusal is stored as the tombstone of a gateway, because every instance reads that, no list has it,
// and it expires.
import { type Lease, type RegistryInstant, remainingMs } from '../../core/registry/lease.ts'

/** The name under which the last refusal is stored. No node has it, because the domain is reserved (RFC 2606). */
export const REFUSAL = 'refusal@registry.invalid'

// A refused client tries again within 10 s, a cron job within a TTL, and an instance stores one refusal in 5 s.
const MIN_KEPT_MS = 20_000

/** The lease that stands for a refusal with this message. */
export function refusalLease(message: string, { clock, now, ttlMs }: RegistryInstant): Lease {
  const member = { node: REFUSAL, status: 'leaving' as const, id: 'refusal', meta: { message } }
  const expiresAt = now + Math.max(ttlMs, MIN_KEPT_MS)
  return { member, ttlMs, expiresAt, extendedMs: clock.extendedMs, left: true, gateway: true }
}

/** The message of such a lease, until it expires. */
export function refusalIn(lease: Lease | undefined, at: RegistryInstant): string | undefined {
  return lease?.left && remainingMs(lease, at) > 0 ? lease.member.meta?.['message'] : undefined
}
