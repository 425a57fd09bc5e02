// What a registry adds to the health of its members. It concerns the whole topology, whatever its groups are.
import { listNames } from '../common/excerpt.ts'
import type { NodeName } from '../model/node-name.ts'
import { findDelisted, withRemarks } from './delisted.ts'
import type { HealthInput } from './evidence.ts'
import type { Health } from './health.ts'
import type { HealthReason } from './reasons.ts'

const EXPIRED = 'Such a node has died, or cannot reach the function.'
// The peers of a node that hangs or has lost its host keep their connection for `net_ticktime`.
const CONNECTED =
  'If that lasts for minutes, stop such a node, or check its token and that it can reach the function. rollcall disconnects it only with policy.disconnect: absent.'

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

/**
 * Names the nodes that are no longer members because they have lost their lease: those in `recent`, and those that
 * members are still connected to. The status stays, because the cluster may be meant to go on without them.
 */
export function withExpiredNodes(health: Health, recent: readonly NodeName[], input: HealthInput): Health {
  const delisted = new Set(findDelisted(health, input))
  const candidates = new Set([...recent, ...delisted])
  if (candidates.size === 0) return health
  const members = new Set(health.members.map(({ node }) => node))
  const expired = [...candidates].filter((node) => !members.has(node)).sort()
  if (expired.length === 0) return health
  return { ...withRemarks(health, describeExpired(expired, delisted)), expired }
}

function describeExpired(expired: readonly NodeName[], delisted: ReadonlySet<NodeName>): HealthReason[] {
  const { connected = [], gone = [] } = Object.groupBy(expired, (node) => (delisted.has(node) ? 'connected' : 'gone'))
  return [
    { code: 'lease_expired', message: `Expired without having left: ${listNames(gone)}. ${EXPIRED}`, nodes: gone },
    {
      code: 'connected_without_lease',
      message: `Still connected, but without a lease: ${listNames(connected)}. ${CONNECTED}`,
      nodes: connected,
    },
  ]
}
