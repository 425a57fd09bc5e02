// Keeps this node registered with a discovery function or with Consul. A registration is a lease with a TTL, under an id that identifies this run of
// the node, and is renewed after about a third of the TTL. Invariants: one request is in flight at a time; nothing is renewed after `leave`; and
// nothing is renewed while another process holds the lease for the same node name, so that the two do not keep replacing each other.
// A replaced node still sends its report, so that the function knows that both run.
import type { Claim } from '../../core/registry/lease.ts'
import { MIN_TTL_MS } from '../../core/protocol/limits.ts'
import { describeError } from '../../core/common/error.ts'
import { type Duplicate, DUPLICATE_ADVICE } from '../../core/health/claimants.ts'
import type { Notice } from '../../core/model/notice.ts'
import type { Member, Observation } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Listing, Registered, Registration } from './api.ts'
import type { Log } from '../../runtime/log.ts'
import type { Clock } from '../../runtime/clock.ts'
import { backoffMs } from '../../core/common/backoff.ts'
import { emitEvent } from '../../runtime/emit-event.ts'

/** The response to a renewal. */
export type Renewal = Pick<Registered, 'ttlMs' | 'listing' | 'duplicate' | 'drained'>

/** The lease that a node holds with a function, under one id. */
export interface LeaseKeeper {
  /** Registers or renews, and with `members` asks for the list too. A failure is logged and gives undefined. */
  announce(signal: AbortSignal, options?: { members?: boolean }): Promise<Renewal | undefined>
  /** Renews until `signal`. Resolves when no request is in flight. */
  keep(signal: AbortSignal): Promise<void>
  /** Renews ahead of time, unless the last renewal has failed and its backoff applies. */
  renewEarly(signal: AbortSignal): Promise<void>
  /** Checks in a listing whether another instance of the node holds the lease now. */
  checkHolder(listing: Listing): void
  /** The TTL of the last lease that was granted, in ms. Undefined before the first. */
  grantedMs(): number | undefined
  /** Whether the function refuses this node's registration until a config changes. */
  isRefused(): boolean
  /** The warning while another running node has this name. */
  notice(): Notice | undefined
  /** Ends the lease, and does not renew it again. Rejects with the function's error. */
  leave(signal: AbortSignal): Promise<void>
}

/** The calls that a lease needs. */
export interface LeaseClient {
  register(
    registration: Omit<Registration, 'status'> & { status?: Claim['status'] },
    options: { signal: AbortSignal; members: boolean },
  ): Promise<Renewal>
  leave(lease: Pick<Registration, 'node' | 'id'>, options: { signal: AbortSignal }): Promise<unknown>
}

/** Which node to register, and through which client. */
export interface LeaseKeeperOptions {
  client: LeaseClient
  source: string
  self: NodeName
  address: () => Member['address']
  /** The requested TTL. The function may grant less. */
  ttlMs: number | undefined
  meta: Readonly<Record<string, string>> | undefined
  clock: Clock
  log: Log
  /** Returns the id of this run of the node. */
  id: () => string
  /** Returns the report to send with a renewal. */
  report?: () => Registration['report']
  /** Whether the first renewal may come later than the others, which spreads a fleet's requests. @default true */
  spreadsFirstRenewal?: boolean
}

/** The id for single lookups, as under cron. With a random id each would count as a restart of the node. */
export const ONCE = 'once'

// The default of a registry. It is used until the registry has granted a lease.
const TTL_MS = 30_000
// When to renew, as fractions of the TTL since the start of the last call. Nodes often start together, so their first
// renewals are spread over a longer time.
const [EARLIEST, LATEST, LATEST_AT_FIRST] = [1 / 3, 0.4, 0.6]
// The first retry after a failure comes within half of the usual time: within 5 s with a lease of 30 s. After an outage all nodes retry.
const RETRY_PART = 2
// However long the lease is, a node registers within this time once it can.
const MAX_RETRY_MS = 10_000

/** The longest time between two renewals of a node that does not spread its first one, in ms. */
export function renewalGapMs(ttlMs = TTL_MS): number {
  return LATEST * ttlMs
}

/** Cuts Retry-After short, but only while that can still save the lease: without one, a healthy node is removed. */
export function limitRetryAfter(
  retryAfterMs: number,
  { ttlMs, remainingMs }: { ttlMs: number; remainingMs: number },
): { waitMs: number; canSaveLease: boolean } {
  const canSaveLease = ttlMs / 3 < remainingMs
  return { waitMs: canSaveLease ? Math.min(retryAfterMs, ttlMs / 3) : retryAfterMs, canSaveLease }
}

/** For `rollcall look`: turns the observation into a failure if the node could not register. `attempt` checks that without side effects. */
export async function withPreflight(observation: Observation, attempt: () => Promise<void>): Promise<Observation> {
  try {
    await attempt()
    return observation
  } catch (thrown) {
    const { source, at, members = [] } = observation
    return { source, at, outcome: 'failed', members, error: describeError(thrown) }
  }
}

/** Creates the keeper of a node's lease. It sends nothing before the first call. */
export function createLeaseKeeper({
  client,
  source,
  self,
  address,
  ttlMs,
  meta,
  clock,
  log,
  id,
  report: takeReport,
  spreadsFirstRenewal = true,
}: LeaseKeeperOptions): LeaseKeeper {
  let grantedMs = ttlMs ?? TTL_MS
  let [failures, nextAt] = [0, 0]
  let latest = LATEST_AT_FIRST
  // When the last granted lease expires.
  let expiresAt = -Infinity
  // The delay after a failure, once the lease is lost. It may be longer than the time between two renewals.
  let retryMs = 0
  let registeredAt: number | undefined
  // Two reasons not to renew: this node has left, or another instance of it holds the lease.
  let [hasLeft, isReplaced] = [false, false]
  // The id that the registry has refused because it has left.
  let leftId: string | undefined
  let failing: string | undefined
  let hasWarned = false
  let duplicate: Duplicate | undefined
  const duplicateMessage = `More than one running node is named ${self}. ${DUPLICATE_ADVICE}`
  let inFlight: Promise<unknown> = Promise.resolve()
  const isOver = (signal: AbortSignal) => signal.aborted || hasLeft || leftId === id()

  async function renew(signal: AbortSignal, wanted: boolean): Promise<Renewal | undefined> {
    if (isOver(signal)) return undefined
    const at = address()
    const report = takeReport?.()
    const own = { ...(at && { address: at }), ...(meta && { meta }), ...(report && { report }) }
    const registration = { node: self, id: id(), ...(ttlMs !== undefined && { ttlMs }), ...own }
    if (isReplaced) return await reportReplaced(registration, signal)
    const startedAt = clock.now()
    try {
      const registered = await client.register(registration, { signal, members: wanted })
      latest = registeredAt === undefined && spreadsFirstRenewal ? LATEST_AT_FIRST : LATEST
      noteGrant(registered.ttlMs)
      noteDuplicate(registered.duplicate)
      expiresAt = startedAt + grantedMs
      nextAt = startedAt + (EARLIEST + (latest - EARLIEST) * clock.random()) * grantedMs
      return registered
    } catch (error) {
      if (signal.aborted) return undefined
      noteFailure(error)
      return undefined
    }
  }

  async function reportReplaced(registration: Registration, signal: AbortSignal): Promise<undefined> {
    if (registration.report === undefined) return
    try {
      const response = await client.register({ ...registration, status: 'replaced' }, { signal, members: false })
      noteDuplicate(response.duplicate)
    } catch (error) {
      const { code, message } = describeError(error)
      // The lookups report a function that is down.
      log.debug({ code }, `cannot report that this node is replaced: ${message}`)
    }
  }

  function noteDuplicate(current: Duplicate | undefined): void {
    const isNews = current !== undefined && current.lasting !== duplicate?.lasting
    if (isNews) log[current.lasting ? 'warn' : 'info']({ source, code: 'duplicate_name' }, duplicateMessage)
    duplicate = current
  }

  function noteGrant(granted: number): void {
    // If a response granted less, renewals would follow each other without a pause.
    grantedMs = Math.max(MIN_TTL_MS, granted)
    registeredAt ??= clock.now()
    // A response from before another instance took the lease is out of date.
    if (failing !== undefined && !isReplaced) {
      emitEvent(log, { type: 'registration_recovered', source }, 'node registered again')
      failing = undefined
    }
    failures = 0
    retryMs = 0
    if (ttlMs === undefined || granted >= ttlMs || hasWarned) return
    hasWarned = true
    emitEvent(
      log,
      { type: 'lease_shortened', source, ttlMs: granted },
      `lease is shorter than the requested ${ttlMs} ms: raise the registry's ttl`,
    )
  }

  function noteFailure(error: unknown): void {
    const { code, message, retryAfterMs = 0 } = describeError(error)
    const thirdMs = grantedMs / 3
    const maxMs = Math.min(thirdMs, MAX_RETRY_MS)
    const pauseMs = backoffMs(failures, { baseMs: maxMs / RETRY_PART, maxMs, clock })
    failures++
    const lease = { ttlMs: grantedMs, remainingMs: expiresAt - clock.now() }
    const { waitMs, canSaveLease } = limitRetryAfter(retryAfterMs, lease)
    const delayMs = waitMs + pauseMs
    retryMs = canSaveLease ? 0 : delayMs
    nextAt = clock.now() + delayMs
    if (code === 'left') leftId = id()
    // Log a failure once, not at each renewal.
    if (failing !== code)
      emitEvent(log, { type: 'registration_failed', source, code }, `cannot register this node: ${message}`)
    failing = code
  }

  /** Makes one call at a time, so that `leave` can wait for the last one. */
  async function announce(signal: AbortSignal, { members = false } = {}): Promise<Renewal | undefined> {
    const renewing = inFlight.then(() => renew(signal, members))
    inFlight = renewing
    return await renewing
  }

  return {
    announce,
    grantedMs: () => (registeredAt === undefined ? undefined : grantedMs),
    isRefused: () => failing === 'no_registry' || failing === 'verb_forbidden',
    notice: () => duplicate && { kind: 'warning', code: 'duplicate_name', message: duplicateMessage },

    async keep(signal) {
      while (!isOver(signal)) {
        const latestMs = latest * grantedMs
        // A clock that was set back must not delay the renewal.
        const dueMs = Math.min(nextAt - clock.now(), Math.max(latestMs, retryMs))
        await clock.sleep(isReplaced ? Math.min(latestMs, MAX_RETRY_MS) : dueMs, signal)
        if (!signal.aborted) await announce(signal)
      }
      await inFlight
    },

    async renewEarly(signal) {
      if (failing === undefined) await announce(signal)
    },

    checkHolder({ members, asked }) {
      if (registeredAt === undefined) return
      // After the clock was set back, every listing would seem older than the registration.
      registeredAt = Math.min(registeredAt, clock.now())
      // A listing from before the registration may show an earlier instance of this node.
      if (asked.earliest < registeredAt) return
      const listed = members.find(({ node }) => node === self)
      // An instance that has left stays listed for up to two TTLs.
      const isOther = listed?.status === 'up' && listed.id !== undefined && listed.id !== id()
      if (isOther && !isReplaced) {
        const advice = 'stop or rename one of the two'
        emitEvent(
          log,
          { type: 'registration_failed', source, code: 'replaced' },
          `another instance of ${self} holds the lease, so this one does not register: ${advice}`,
        )
        failing = 'replaced'
      }
      isReplaced = isOther
    },

    async leave(signal) {
      hasLeft = true
      // Wait for a registration in flight. If it were the first one and arrived after the deregistration, it would bring the node back.
      await inFlight
      await client.leave({ node: self, id: id() }, { signal })
    },
  }
}
