// Decides whether a service that drains may stop. It renews as `leaving` once a second until it is told so, or until
// every other service must have learned of it by a renewal of its own.
//
// Invariant: a drain is confirmed only if no process with a lease can still call an address that nobody serves. An
// open socket is not enough for that, because it may be half-open: the process must have confirmed a revision.
import type { Claim } from '../../core/registry/lease.ts'
import { formatHostPort } from '../../core/common/host-port.ts'
import { memberNamed } from '../../core/model/member.ts'
import type { ChangeLog } from '../cache/change-log.ts'
import { sharedRegistryOf } from '../cache/shared-registry.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'
import type { Registry } from '../registry/registry.ts'
import { processKey, type Sockets } from './sockets.ts'

interface DrainParts {
  readonly cache: TopologyCache
  readonly registry: Registry
  readonly changeLog: ChangeLog | undefined
  readonly sockets: Sockets | undefined
}

/** Whether the service may stop, after its renewal has been stored. */
export function isDrainConfirmed({ node, address }: Pick<Claim, 'node' | 'address'>, parts: DrainParts): boolean {
  const { cache, registry, changeLog, sockets } = parts
  const snapshot = cache.snapshot()
  if (snapshot === undefined) return false
  const listed = memberNamed(snapshot.members, node)
  const isSameAddress = listed?.address && address && formatHostPort(listed.address) === formatHostPort(address)
  // Another worker, or a successor, serves this address. If its check fails, the callers must learn that first.
  // Without an id, the member may be this service itself, as a source lists it.
  if (listed?.status === 'up' && listed.id !== undefined && isSameAddress) return true

  const knowsAll = !sharedRegistryOf(cache) && cache.sources.every((source) => source.last()?.outcome === 'complete')
  if (!knowsAll || changeLog === undefined || sockets === undefined) return false
  const informed = changeLog.revisionsWith(snapshot, node)
  const hasConfirmed = (other: string) =>
    other === node ||
    registry.processIdsOf(other)?.every((id) => informed.has(sockets.revisionOf(cache.topology, processKey(other, id))))
  // A gateway has a lease, and is not listed. A member of another source has no lease, and cannot confirm.
  return (
    [...registry.leases.keys()].every(hasConfirmed) &&
    snapshot.members.every((member) => registry.leases.has(member.node) || hasConfirmed(member.node))
  )
}
