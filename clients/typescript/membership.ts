// The life of a service's lease. It only goes forward through these phases, and may skip some:
//
// | Phase    | What the service sends                   | Until                                                 |
// | starting | Its registration, after its first check  | It has a list, the function refuses it, or 5 s pass   |
// | running  | Renewals, as `failing` if its check is   | `drain` or `leave`                                    |
// | draining | Renewals as `leaving`, once a second     | drain.ts decides that the peers know, or `leave`      |
// | left     | Its leave notice, and then nothing       |                                                       |
//
// The lease keeper (lease.ts) decides when to renew, and peer-feed.ts sends the requests.
import { MAX_REGISTRATION_BYTES } from '../../core/protocol/limits.ts'
import { describeError, RollcallError } from '../../core/common/error.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import type { Registered, Registration } from './api.ts'
import { type Check, type CheckFailure, keepChecking } from './check.ts'
import { waitForPeers } from './drain.ts'
import type { Identity } from './join-options.ts'
import { createLeaseKeeper } from './lease.ts'
import type { PeerFeed } from './peer-feed.ts'
import { workerGroupOf } from './worker-group.ts'

/** The lease of one service. */
export interface Membership {
  /** Registers, and resolves once the service is running. Rejects if the function refuses it, and has then left. */
  start(): Promise<void>
  /** Tells the peers, waits until they know, and leaves. Never rejects. */
  readonly drain: () => Promise<void>
  /** Deregisters the service. Never rejects. */
  readonly leave: () => Promise<void>
  /** The TTL of the last lease that was granted, in ms. Undefined before the first. */
  grantedMs(): number | undefined
}

interface MembershipOptions {
  readonly identity: Identity
  readonly id: string
  readonly check: Check | undefined
  /** For the renewals and the check. Its timers need not keep the process alive. */
  readonly clock: Clock
  /** For what the program awaits, so its timers keep the process alive. */
  readonly foreground: Clock
  readonly log: Log
}

type Phase = 'starting' | 'running' | 'draining' | 'left'

// The Erlang client delays a start for as long.
const START_MS = 5_000
// A timer may fire late, and `leave` promises 2 s.
const LEAVE_MS = 1_900

// The codes with which the function itself refuses a service until somebody changes a config. A proxy's have the form
// `http_403`, and may pass.
const REFUSAL = /^(unauthenticated|(verb|topology|node|host)_forbidden|tls_required|unknown_topology|no_registry)$/

const DRAINING = { draining: true, status: 'leaving' } as const
const FAILING = { status: 'failing' } as const

/** Creates the membership, which sends nothing before `start`. Throws `config` if the registration is too large. */
export function createMembership(feed: PeerFeed, options: MembershipOptions): Membership {
  const { identity, id, check, clock, foreground, log } = options
  const { name: self, address, meta } = identity
  const traits = {
    connectionless: true,
    workerGroup: workerGroupOf(address),
    ...(address === undefined && { gateway: true }),
  }
  // A drain sends the largest registration.
  requireWithinLimit({ id, address, meta, ...traits, ...DRAINING })
  const lease = createLeaseKeeper({
    client: { register, leave: feed.leave },
    source: 'function',
    self,
    id: () => id,
    address: () => address,
    meta,
    ttlMs: undefined,
    // Only a renewal shows the services that have started at the same time.
    spreadsFirstRenewal: false,
    clock,
    log,
  })
  const startWait = new AbortController()
  // Ends the check and the regular renewals.
  const renewing = new AbortController()
  let phase: Phase = 'starting'
  let isFailing: boolean | undefined
  let drained: Promise<void> | undefined
  let left: Promise<void> | undefined

  function enter(next: Phase): void {
    phase = next
    if (next === 'draining' || next === 'left') renewing.abort()
    if (next === 'left') feed.close()
  }

  async function start(): Promise<void> {
    const waiting = foreground.sleep(START_MS, startWait.signal)
    if (check) void keepChecking(check, { onVerdict, clock, signal: renewing.signal })
    else void lease.keep(renewing.signal)
    await waiting
    const refusal = refusalIn(feed)
    if (refusal === undefined) return enter('running')
    enter('left')
    // A token without the `read` scope can register, and the peers must not call a service that does not start.
    if (feed.hasRegistered()) await leave()
    throw refusal
  }

  async function register(own: Omit<Registration, 'status'>, { signal }: { signal: AbortSignal }): Promise<Registered> {
    const registration = { ...own, ...traits, ...(isFailing && FAILING), ...(phase === 'draining' && DRAINING) }
    try {
      return await feed.register(registration, signal)
    } finally {
      if (phase === 'starting' && (feed.listing() || refusalIn(feed))) startWait.abort()
    }
  }

  function onVerdict(failure: CheckFailure | undefined): void {
    const isFirst = isFailing === undefined
    isFailing = failure !== undefined
    if (failure) log.warn(failure, 'the check fails, so this service is called only while no other is up')
    else if (!isFirst) log.info({}, 'the check passes again')
    // The first result decides the first registration.
    void (isFirst ? lease.keep(renewing.signal) : lease.renewEarly(renewing.signal))
  }

  async function drain(): Promise<void> {
    // Nobody calls a gateway.
    if (address === undefined || phase === 'left') return await leave()
    enter('draining')
    const known = { ttlMs: lease.grantedMs(), listing: feed.listing() }
    const renew = (signal: AbortSignal) => lease.announce(signal)
    const isTold = await waitForPeers({ ...known, renew, clock: foreground, log, signal: feed.signal })
    if (!isTold && phase === 'draining') {
      log.warn({}, 'cannot announce the drain, so peers may still call this service')
    }
    const leaving = leave()
    // To wait for a function that is down would only delay the stop.
    if (!feed.isFailing()) await leaving
  }

  function leave(): Promise<void> {
    return (left ??= deregister())
  }

  async function deregister(): Promise<void> {
    enter('left')
    try {
      const deadline = { ms: LEAVE_MS, clock: foreground, expected: 'the discovery function' }
      await withDeadline((signal) => lease.leave(signal), deadline)
    } catch (error) {
      const { code, message } = describeError(error)
      // In a deploy, the successor may already have registered under this name.
      if (code !== 'replaced') log.warn({ code }, `cannot deregister, so the lease is left to expire: ${message}`)
    }
  }

  return { start, leave, drain: () => (drained ??= drain()), grantedMs: () => lease.grantedMs() }
}

function refusalIn(feed: PeerFeed): RollcallError | undefined {
  const error = feed.error()
  return error !== undefined && REFUSAL.test(error.code) ? error : undefined
}

/** The limit of `meta` counts characters, and that of the function counts bytes. */
function requireWithinLimit(registration: object): void {
  const bytes = new TextEncoder().encode(JSON.stringify(registration)).length
  if (bytes <= MAX_REGISTRATION_BYTES) return
  const fact = `the registration has ${bytes} bytes, and the function accepts ${MAX_REGISTRATION_BYTES}`
  throw new RollcallError('config', `Cannot join: ${fact}. Shorten meta.`)
}
