// The rules for worker processes that share a port, as under node:cluster or PM2. They are one service, and register
// under one name. Each sends its own `id` and their common `workerGroup`, and the lease has the group as its id. The
// rules in lease.ts see only that id, so one group is not a duplicate, and two groups are.
//
// Invariants:
// - The service is `up` while one of its workers is, and otherwise `failing` while one is. It leaves with the last.
// - Its address and meta are those of its newest worker. Otherwise they would alternate during a reload.
// - A worker expires by the rules of a lease. Until then, the id of one that has left is refused.
import {
  alreadyLeft,
  type Claim,
  claim,
  extendedMsAt,
  hasCrashed,
  type Lease,
  type LeaseChange,
  type OwnStatus,
  type RegistryInstant,
  release,
  remainingMs,
  withStatus,
  type Worker,
} from './lease.ts'

/** How many workers a lease remembers. It forgets the oldest, which are added again when they renew. */
export const MAX_WORKERS = 256

/** {@link claim}, for a node that may be a worker. */
export function claimWithWorkers(given: Claim, current: Lease | undefined, at: RegistryInstant): LeaseChange {
  const { node, id, workerGroup: group, status = 'up' } = given
  const before = liveWorkers(current, at)
  if (group === undefined || status === 'replaced') return withWorkers(claim(given, current, at), before)
  if (before.some((each) => each.id === id && each.status === 'left')) throw alreadyLeft(node)

  const workers = withWorker(before, { id, group, status }, at)
  const running = runningIn(group, workers)
  const own = current?.member.id === group ? current : undefined
  const { address, meta } = own && running.at(-1)?.id !== id ? own.member : given
  const asGroup = { ...given, id: group, status: statusOf(running), address, meta }
  // The group's tombstone must not refuse a worker that has started since, or one that was frozen.
  const change = claim(asGroup, own?.left ? undefined : current, at)
  // A renewal that is redundant for the lease still shows that this worker runs.
  const write = change.write ?? (current && { lease: current, clock: at.clock })
  return withWorkers({ ...change, ...(write && { write }) }, workers)
}

/** {@link release}, for a node that may be a worker. */
export function releaseWithWorkers(
  given: Pick<Claim, 'node' | 'id'>,
  current: Lease | undefined,
  at: RegistryInstant,
): LeaseChange {
  const worker = current?.workers?.find(({ id }) => id === given.id)
  if (current === undefined || worker === undefined || remainingMs(current, at) <= 0) return release(given, current, at)
  if (current.left || worker.status === 'left') return { ttlMs: current.ttlMs }

  const { id, group } = worker
  const workers = withWorker(liveWorkers(current, at), { id, group, status: 'left' }, at)
  const running = runningIn(group, workers)
  if (running.length === 0) return withWorkers(release({ ...given, id: group }, current, at), workers)
  const member = current.member.id === group ? withStatus(current.member, statusOf(running)) : current.member
  return { ttlMs: current.ttlMs, write: { lease: { ...current, member, workers }, clock: at.clock } }
}

/** The ids of the processes that may be running under a lease's name. */
export function processIdsOf(lease: Lease): string[] {
  const { left, member, claimants = [], workers = [] } = lease
  if (left) return []
  const holders = new Set([member, ...claimants].map(({ id }) => id))
  for (const { group } of workers) holders.delete(group)
  const running = workers.filter(({ status, group }) => status !== 'left' && !hasCrashed(group, lease))
  return [...holders, ...running.map(({ id }) => id)].filter((id) => !hasCrashed(id, lease))
}

function liveWorkers(lease: Lease | undefined, at: RegistryInstant): Worker[] {
  return lease?.workers?.filter((worker) => remainingMs(worker, at) > 0) ?? []
}

/** Renews a worker in its place, or adds it as the newest. */
function withWorker(workers: Worker[], given: Pick<Worker, 'id' | 'group' | 'status'>, at: RegistryInstant): Worker[] {
  const worker = { ...given, expiresAt: at.now + at.ttlMs, extendedMs: extendedMsAt(at) }
  const index = workers.findIndex(({ id }) => id === worker.id)
  return index === -1 ? [...workers, worker].slice(-MAX_WORKERS) : workers.with(index, worker)
}

function runningIn(group: string, workers: readonly Worker[]): Worker[] {
  return workers.filter((worker) => worker.group === group && worker.status !== 'left')
}

function statusOf(running: readonly Worker[]): OwnStatus {
  if (running.some(({ status }) => status === 'up')) return 'up'
  return running.some(({ status }) => status === 'failing') ? 'failing' : 'leaving'
}

/** A lease keeps the workers of every group that claims its name, whichever holds it. */
function withWorkers(change: LeaseChange, workers: readonly Worker[]): LeaseChange {
  if (change.write === undefined) return change
  const { workers: _before, ...rest } = change.write.lease
  const lease = workers.length > 0 ? { ...rest, workers } : rest
  return { ...change, write: { ...change.write, lease } }
}
