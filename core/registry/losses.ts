// The nodes that a registry has lost, as pure functions of its stored leases, so that every instance agrees. A node is
// *lost* if it has crashed, or its lease has expired without a leave. That lasts until it registers again, another
// member replaces it, an operator acknowledges it, or `LOSS_MS` has passed.
//
// Invariants:
// - A member replaces at most one lost node, and a name that returns replaces none but itself.
// - A loss that has ended does not begin again when its successor leaves.
import { isRunning } from '../model/member.ts'
import {
  canBeLost,
  endLoss,
  firstAtOf,
  type Lease,
  LOSS_MS,
  type RegistryInstant,
  remainingMs,
  renewedAt,
  withStatus,
} from './lease.ts'

/** The lease of a lost node, and that of the member which has replaced it. */
export interface Loss {
  readonly lease: Lease
  /** Also absent if the lease has `replacedBy`. */
  readonly successor?: Lease | undefined
}

// A deploy may start the new node first, and end the old one this much later without a leave, as Next.js does.
const OVERLAP_MS = 300_000
// Nodes that have started closer together than this belong to one deploy, so neither replaces the other.
const GENERATION_MS = 60_000
// If thousands of young nodes die together, to compare each with all others would take most of a second.
const MAX_COMPARED = 50

/** Lists the losses of the last hour, and finds a successor for as many as possible. */
export function findLosses(leases: readonly Lease[], at: RegistryInstant): Loss[] {
  const expired = leases.filter((lease) => isLoss(lease, at))
  if (expired.length === 0) return []
  const used = new Map(expired.map(({ replacedBy }) => [replacedBy?.node, replacedBy?.firstAt]))
  const candidates = leases
    .filter((lease) => !lease.gateway && used.get(lease.member.node) !== firstAtOf(lease))
    .sort((a, b) => firstAtOf(a) - firstAtOf(b))
  // The loss that needs the youngest successor chooses first. Whoever is young enough for it is so for the rest too.
  const running: Lease[] = []
  const ended: Lease[] = []
  return expired
    .sort((a, b) => earliestSuccessorAt(b) - earliestSuccessorAt(a))
    .map((lease) => {
      if (lease.replacedBy) return { lease }
      const first = candidates.findLastIndex((each) => firstAtOf(each) < earliestSuccessorAt(lease)) + 1
      for (const each of candidates.splice(first).reverse()) {
        const isAlive = !each.left && each.crashedAt === undefined && remainingMs(each, at) > 0
        if (isAlive) running.push(each)
        else ended.push(each)
      }
      const index = ended.slice(0, MAX_COMPARED).findIndex((each) => hasOutlived(each, lease))
      return { lease, successor: index === -1 ? running.pop() : ended.splice(index, 1)[0] }
    })
}

/** Whether no member has taken the place of a lost node. */
export function isOpen({ lease, successor }: Loss): boolean {
  return successor === undefined && lease.replacedBy === undefined
}

/**
 * The lease to store for a confirmed loss, or undefined if it is stored already. Every read pays for it for an hour, so
 * it keeps only what the health shows. A successor is noted only once it leaves, because its own lease is then deleted.
 */
export function recordOf({ lease, successor }: Loss): Lease | undefined {
  const isSuccessorLeaving = successor !== undefined && !isRunning(successor.member)
  if (lease.lost && !isSuccessorLeaving) return undefined
  const replacedBy = isSuccessorLeaving && { node: successor.member.node, firstAt: firstAtOf(successor) }
  const { meta: _meta, ...member } = lease.member
  const { report: _report, claimants: _claimants, ...rest } = lease
  return { ...rest, member, lost: true, ...(replacedBy && { replacedBy }) }
}

/** The lease to store once an operator has acknowledged a loss. */
export function acknowledged(lease: Lease): Lease {
  if (lease.crashedAt === undefined) return endLoss(lease)
  // Until it expires, a tombstone refuses its id for good, and a service that counts as crashed may be running.
  return { ...lease, member: withStatus(lease.member, 'leaving') }
}

function isLoss(lease: Lease, at: RegistryInstant): boolean {
  const ms = remainingMs(lease, at)
  return (ms <= 0 || lease.crashedAt !== undefined) && ms > -LOSS_MS && canBeLost(lease)
}

/** The last time at which a lost node is known to have run. */
function endOf(lost: Lease): number {
  return lost.crashedAt ?? renewedAt(lost)
}

/** The earliest first registration of a member that can replace this node. */
function earliestSuccessorAt(lost: Lease): number {
  const afterItsEnd = endOf(lost) + 1
  const duringItsDeploy = Math.max(renewedAt(lost) - OVERLAP_MS, firstAtOf(lost) + GENERATION_MS)
  return Math.min(afterItsEnd, duringItsDeploy)
}

/** A node that has died together with the lost one, or has left before it, has not taken its place. */
function hasOutlived(member: Lease, lost: Lease): boolean {
  if (firstAtOf(member) > endOf(lost)) return true
  // The last renewals of two nodes that end together are up to half a TTL apart.
  return member.expiresAt > lost.expiresAt + lost.ttlMs / 2
}
