// What a registry adds to the health of its members. It concerns the whole topology, whatever its groups are.
import type { Health } from './health.ts'

/**
 * The health while the last write to the registry's store has failed, with this message. The members may all be
 * connected, but a new node would get no peers.
 */
export function withStoreFailure(health: Health, failure: string | undefined): Health {
  if (failure === undefined) return health
  const message = `No node can register or renew its lease. ${failure}`
  const reason = { code: 'store_unavailable' as const, message, nodes: [] }
  if (health.status === 'degraded') return { ...health, reasons: [...health.reasons, reason] }
  return { ...health, status: 'unknown', message, reasons: [reason, ...health.reasons] }
}
