// The registry: a source whose nodes register themselves and hold a lease, which they renew. The rules for leases are pure functions in
// core/registry/ (lease.ts and workers.ts). This file applies them to a store (stores/) and enforces the quota.
import { RollcallError } from '../../core/common/error.ts'
import type { Duplicate, DuplicateNotice } from '../../core/health/claimants.ts'
import {
  type Claim,
  type Lease,
  type LeaseChange,
  remainingMs,
  listedMemberOf,
  listLeases,
  memberOf,
  outcomeAt,
  type RegistryClock,
  type RegistryInstant,
} from '../../core/registry/lease.ts'
import { type Crash, isSilentSince, type LostSocket, recordCrash } from '../../core/registry/crashes.ts'
import { claimWithWorkers, releaseWithWorkers } from '../../core/registry/workers.ts'
import type { KeptReport } from '../../core/health/evidence.ts'
import type { ExpiredNodes } from '../../core/health/registry.ts'
import type { Member } from '../../core/model/member.ts'
import type { TopologyConfig } from '../../core/config/function-config.ts'
import { type RegistryOptions, registryOptionsSchema } from '../../core/sources/registry.ts'
import type { MemberInput } from '../cache/cached-source.ts'
import type { SavedState } from '../cache/saved-state.ts'
import { IS_SHARED } from '../cache/shared-registry.ts'
import { waitAtMost, withDeadline } from '../../runtime/with-timeout.ts'
import { problem } from '../http/problem.ts'
import { createLeaseLog } from './lease-log.ts'
import { createLeaseReports } from './lease-reports.ts'
import { createLostNodes } from './lost-nodes.ts'
import { type TokenUse, createQuota } from './quota.ts'
import { REFUSAL, refusalIn, refusalLease } from './refusal.ts'
import { createWriteFailure } from './write-failure.ts'
import { type Decide, type LeaseStore, STORE_TIMEOUT_MS, type StoreOptions, type Stores } from '../stores/store.ts'
import { fetchFor, type Source, type SourceContext } from '../../sources/source.ts'

/** The registry of one topology. Nodes register here themselves, and its source lists them. */
export interface Registry {
  /** The source's id. */
  readonly id: string
  readonly source: Source<unknown>
  /** The longest lease that it grants, in ms. */
  readonly ttlMs: number
  /** The times of each registered node, as this instance has last read or written them. */
  readonly leases: ReadonlyMap<string, Pick<Member, 'since' | 'ends'>>
  /** The report in a node's lease, as this instance has last read or written it. */
  readonly reportOf: (node: string) => KeptReport | undefined
  /** Set if several running nodes have this name. */
  readonly duplicateOf: (node: string) => Duplicate | undefined
  /** The ids of the processes that may be running under a name. Undefined if this instance has not seen its lease. */
  readonly processIdsOf: (node: string) => string[] | undefined
  /** Whether a node has a lease, and has declared in it that it keeps no connections. */
  readonly isConnectionless: (node: string) => boolean
  /** Whether a node has declared in its lease that nobody calls it. */
  readonly isGateway: (node: string) => boolean
  /** Whether a process still holds its lease without having renewed it, as far as this instance knows. */
  readonly isSilentSince: (lost: LostSocket) => boolean
  /** The nodes that have crashed, or whose lease has expired without a leave, among those that `includes`. */
  readonly expired: (includes: (node: string) => boolean) => ExpiredNodes
  /** Why a node was lately refused for lack of room, if one was. */
  readonly refusal: () => string | undefined
  /** Why the last write to the store has failed, if it has. */
  readonly writeFailure: () => string | undefined
  /**
   * Registers a node or renews its lease, for a token that may have `maxNodes` nodes here. Throws `left`, `registry_full` or
   * `store_unavailable`.
   */
  claim(given: Claim, maxNodes?: number): Promise<RegisteredNode>
  /** Marks a node as leaving. Throws `replaced` or `store_unavailable`. */
  release(given: Pick<Claim, 'node' | 'id'>): Promise<RegisteredNode>
  /** Lists a service as crashed, or takes that back, unless it has renewed. Throws `store_unavailable`. */
  recordCrash(crash: Crash): Promise<RegisteredNode>
  /** Ends the losses of the nodes that `includes`, and returns their names. Throws `store_unavailable`. */
  acknowledge(includes: (node: string) => boolean): Promise<string[]>
}

/** The result of a change to a lease. */
export interface RegisteredNode {
  /** How long the lease lasts, in ms. */
  readonly ttlMs: number
  /** The registered member and the registry's outcome, if the list of members has changed. */
  readonly update?: MemberInput
  readonly duplicate?: DuplicateNotice
}

/** The options of {@link createRegistry}. */
export interface RegistryContext extends Pick<StoreOptions, 'topology'> {
  context: StoreOptions['context'] & Pick<SourceContext, 'fetchTrusting'>
  config: TopologyConfig
  stores: Stores
  /** What the app keeps on a host that restarts it between requests. @default none */
  saved?: SavedState | undefined
  /** How long a call of the store may take, in ms. @default 5000, because an agent waits as long for the response to its PUT */
  timeoutMs?: number
}

// When the quota is used up, the registry checks for expired leases at most this often, no matter how many nodes try to register.
const RECOUNT_MS = 1_000
// The Retry-After of a full registry. A lease may expire, or the limit be raised, at any time.
const FULL_RETRY_MS = 5_000
// Lambda freezes between requests, so a read waits this long for the losses to be recorded.
const RECORD_WAIT_MS = 250
const LOCAL_STORE = /^(memory|sqlite)$/

/** Creates the registry of a topology; undefined if its config has none. Throws `config` without a usable store. */
export function createRegistry(parts: RegistryContext): Registry | undefined {
  const { topology, config, stores, saved, timeoutMs = STORE_TIMEOUT_MS } = parts
  const entry = config.sources.find(({ kind }) => kind === 'registry')
  if (entry === undefined) return undefined
  const options = entry.options as RegistryOptions
  const { ttl: ttlMs, store } = options
  const path = `topologies.${topology}: source ${entry.id}`
  if (store === undefined) throw missingStore(path, stores)
  const open = stores[store]
  if (open === undefined) throw noSuchStore(path, store, stores)
  const context = { ...parts.context, fetch: fetchFor(options, parts.context, path) }
  const { now } = context
  const isShared = IS_SHARED[store]
  // Lets a new node be counted without reading the store.
  const quota = createQuota(() => config.policy.maxMembers)
  let countedAt: number | undefined
  let lastRead: RegistryInstant | undefined
  let refusedAt = -Infinity
  let counting: Promise<void> | undefined
  let opening: Promise<LeaseStore> | undefined
  const times = new Map<string, Pick<Member, 'since' | 'ends'>>()
  const reports = createLeaseReports(() => config.intervalMs)
  const leaseLog = createLeaseLog({ topology, log: context.log, now, saved })
  const { expiries } = leaseLog
  const failure = createWriteFailure(now)
  const instantOf = (clock: RegistryClock) => ({ clock, now: now(), ttlMs })
  const lost = createLostNodes({
    change: changeInStore,
    known: reports,
    expiries,
    isShared,
    instantOf,
    lastRead: () => lastRead,
  })

  function recordLease(lease: Lease, clock: RegistryClock, time: number): void {
    const { member, since } = lease
    const at = { clock, now: time, ttlMs }
    const ms = remainingMs(lease, at)
    if (ms <= 0) return expiries.notice(lease, at)
    times.set(member.node, { ...(since !== undefined && { since }), ends: time + ms })
    expiries.renew(lease)
  }

  async function opened(): Promise<LeaseStore> {
    opening ??= open?.({ topology, options, context, timeoutMs })
    try {
      return await (opening as Promise<LeaseStore>)
    } catch (error) {
      opening = undefined
      throw error
    }
  }

  async function list(signal: AbortSignal) {
    const startedAt = now()
    const refill = quota.recount()
    const refillReports = reports.reread()
    const { clock, leases } = await (await opened()).read(signal)
    if (isShared) failure.readShared(clock)
    // Judge the leases as of the read. After a slow or frozen one, those that were renewed since would look expired.
    const time = Math.min(now(), Math.max(startedAt, clock.lastWriteAt))
    const at = { clock, now: time, ttlMs }
    const listed = listLeases(leases, at)
    countedAt = now()
    // The store may have made its list before it had the newest leases, so remove only the expired ones.
    for (const [node, { ends = 0 }] of times) if (ends <= time) times.delete(node)
    for (const lease of leases) recordLease(lease, clock, time)
    expiries.settle(leases, at, failure.lastAt())
    refillReports(leases)
    lastRead = at
    // A gateway is not listed, but it uses the quota.
    const fitting = new Set(refill(leases.filter((lease) => remainingMs(lease, at) > 0)).map(({ node }) => node))
    await waitAtMost(RECORD_WAIT_MS, lost.record().catch(warnNotRecorded))
    const members = listed.members.filter(({ node }) => fitting.has(node))
    if (members.length === listed.members.length) return listed
    return {
      outcome: 'partial' as const,
      members,
      reason: 'the registrations exceed the total size limit, so the largest are not listed',
    }
  }

  function warnNotRecorded(err: unknown): void {
    context.log.warn(
      { topology, err },
      'cannot store a lost or refused node, so the health of other instances may lack it',
    )
  }

  /** Counts the registered nodes, once for all callers that wait for it. */
  function recount(): Promise<void> {
    counting ??= countAll()
    return counting
  }

  /** Throws `store_unavailable`: the caller cannot use the code of a store's own error. */
  async function countAll(): Promise<void> {
    try {
      await withDeadline(list, { ms: timeoutMs, expected: 'the store' })
    } catch (cause) {
      const message = "Cannot read the leases from the registry's store. See the log."
      throw new RollcallError('store_unavailable', message, { cause })
    } finally {
      counting = undefined
    }
  }

  /** Throws `registry_full` if the node would exceed the quota. Nodes that register at the same moment at two instances may exceed the limits. */
  async function reserveQuota(member: Member, caller: TokenUse): Promise<void> {
    if (countedAt === undefined) await recount()
    let refusal = quota.take(member, caller)
    if (refusal !== undefined && Math.abs(now() - (countedAt ?? 0)) >= RECOUNT_MS) {
      await recount()
      refusal = quota.take(member, caller)
    }
    if (refusal === undefined) return
    await recordRefusal(refusal).catch(warnNotRecorded)
    throw problem('registry_full', refusal, Math.min(ttlMs, FULL_RETRY_MS))
  }

  /** Writes at most once per Retry-After, no matter how many nodes are refused. */
  async function recordRefusal(message: string): Promise<void> {
    if (Math.abs(now() - refusedAt) < FULL_RETRY_MS) return
    refusedAt = now()
    const { write } = await changeInStore(REFUSAL, (_current, clock) => ({
      ttlMs,
      write: { lease: refusalLease(message, instantOf(clock)), clock },
    }))
    if (write) reports.written(write.lease)
  }

  function hasLeft({ node, id }: Claim): boolean {
    const lease = reports.leaseOf(node)
    return lease?.left === true && lease.member.id === id && (times.get(node)?.ends ?? 0) > now()
  }

  async function changeInStore(node: string, decide: Decide): Promise<LeaseChange> {
    return await (await opened()).change(node, decide)
  }

  async function change(node: string, decide: Decide): Promise<RegisteredNode> {
    let stored: Lease | undefined
    let before: Lease | undefined
    const changing = changeInStore(node, (current, clock) => {
      stored = current
      before = current !== undefined && remainingMs(current, instantOf(clock)) > 0 ? current : undefined
      return decide(current, clock)
    })
    const { ttlMs: grantedMs, write, duplicate } = await failure.watch(changing)
    if (write === undefined) return { ttlMs: grantedMs }
    if (stored && !before) expiries.notice(stored, instantOf(write.clock))
    leaseLog.written(write.lease, before)
    recordLease(write.lease, write.clock, now())
    reports.written(write.lease)
    if (write.lease.left) quota.stored(node, true)
    const granted = { ttlMs: grantedMs, ...(duplicate && { duplicate }) }
    // A lost node that leaves late is not listed again.
    if (write.lease.left && !before) return granted
    const member = listedMemberOf(write.lease)
    if (member === undefined || JSON.stringify(listedMemberOf(before)) === JSON.stringify(member)) return granted
    return { ...granted, update: { member, ...outcomeAt(instantOf(write.clock)) } }
  }

  return {
    id: entry.id,
    ttlMs,
    leases: times,
    reportOf: reports.reportOf,
    duplicateOf: (node) => reports.duplicateOf(node, now()),
    processIdsOf: reports.processIdsOf,
    isConnectionless: (node) => times.has(node) && reports.isConnectionless(node),
    isGateway: (node) => reports.leaseOf(node)?.gateway === true,
    isSilentSince: (given) => !lastRead || isSilentSince(given, reports.leaseOf(given.node), instantOf(lastRead.clock)),
    expired: (includes) => ({
      lost: lost.list(now()).filter(({ node }) => includes(node)),
      unstored: expiries.unstored().filter(includes),
    }),
    refusal: () => lastRead && refusalIn(reports.leaseOf(REFUSAL), lastRead),
    writeFailure: failure.message,
    source: {
      options: registryOptionsSchema,
      async look(_options, { source, signal }) {
        const at = now()
        return { source, at, ...(await list(signal)) }
      },
    },

    async claim({ report, ...registration }, maxNodes) {
      // `sentAt` is optional, and the store may take a node's claims in another order.
      const given = { ...registration, report: report && { sentAt: now(), ...report } }
      // A renewal can cross its node's leave. It is refused below, and must not count as a node that lacks room.
      if (!hasLeft(given)) await reserveQuota(memberOf(given), { by: given.by, maxNodes })
      try {
        return await change(given.node, (current, clock) => claimWithWorkers(given, current, instantOf(clock)))
      } finally {
        quota.stored(given.node, reports.leaseOf(given.node)?.left)
      }
    },

    release: (given) => change(given.node, (current, clock) => releaseWithWorkers(given, current, instantOf(clock))),

    recordCrash: (crash) => change(crash.node, (current, clock) => recordCrash(crash, current, instantOf(clock))),

    async acknowledge(includes) {
      await recount()
      const nodes = await lost.acknowledge(includes)
      // One of them may have replaced an earlier loss, which must be recorded before its lease is deleted.
      await lost.record()
      return nodes
    },
  }
}

/** In memory, each instance would have a registry of its own, and the cluster would split. */
function missingStore(path: string, stores: Stores): RollcallError {
  const lines = Object.keys(stores).map(
    (store) => `store: ${store}${LOCAL_STORE.test(store) ? ' (one instance only)' : ''}`,
  )
  const advice = lines.length === 0 ? 'Pass stores, and set store to one of them.' : `Add ${lines.join(', or ')}.`
  return new RollcallError('config', `${path}: the registry has no store. ${advice}`)
}

function noSuchStore(path: string, got: string, stores: Stores): RollcallError {
  const known = Object.keys(stores).join(', ') || 'none'
  return new RollcallError('config', `${path}: this host does not support the store ${got} (supported: ${known})`)
}
