// A service's requests to its discovery function, and the peers that they bring. Each renewal returns what has changed,
// and with `live`, live.ts brings the changes in between. peer-view.ts applies them to the list, and peer-probes.ts
// checks single peers. membership.ts decides when to send a request.
import { RollcallError } from '../../core/common/error.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import { type ClientOptions, createApi, type Listing, type Registered, type Registration } from './api.ts'
import type { LeaseClient } from './lease.ts'
import { createLiveTransport, type LiveTransport } from './live.ts'
import { parsePush } from './members-document.ts'
import type { Peer, PeerChange } from './peer-list.ts'
import { createPeerProbes, type PeerProbes } from './peer-probes.ts'
import { createPeerView, type PeerView, warningsOf } from './peer-view.ts'
import { canProbe } from './probe.ts'

/** The requests of one service. */
export interface PeerFeed extends Pick<PeerProbes, 'suspect'>, Pick<PeerView, 'listing' | 'isFailing'> {
  /** Registers or renews, and updates the peers with the response. */
  register(registration: Registration, signal: AbortSignal): Promise<Registered>
  readonly leave: LeaseClient['leave']
  /** Whether a registration has succeeded, even if no list came with it. */
  hasRegistered(): boolean
  /** Why the peers may be wrong. */
  error(): RollcallError | undefined
  /** Closes the socket, and ends the probes. `leave` still works. */
  close(): void
  /** Aborted by `close`. */
  readonly signal: AbortSignal
}

interface FeedOptions {
  readonly self: string
  readonly id: string
  readonly clientOptions: ClientOptions
  readonly isLive: boolean
  /** The TTL of the service's lease in ms, once it has one. */
  readonly ttlMs: () => number | undefined
  readonly onChange: (peers: Peer[], change: PeerChange) => void
  readonly clock: Clock
  readonly log: Log
}

const OLD_LIST = 'The list of peers is old. Where no timers run between requests, use peers() of createClient.'

/** Creates the feed. It sends nothing before the first `register`. */
export function createPeerFeed(options: FeedOptions): PeerFeed {
  const { self, id, clientOptions, isLive, ttlMs, onChange, clock, log } = options
  const closing = new AbortController()
  const view = createPeerView({ self, clock, ttlMs, onChange })
  const probes = createPeerProbes(view, { clock, signal: closing.signal })
  let hasWarnedOfHttp = false
  const live = isLive ? startLive() : undefined
  // The lease keeper retries a renewal itself, but not the leave notice.
  const client = createApi({ ...clientOptions, ...(live && { fetch: live.fetch }), clock, retries: 0 })
  const leaveClient = createApi({ ...clientOptions, clock })
  let hasRegistered = false
  // When the last whole list was requested.
  let listedAt = clock.now()
  let warnings: string[] = []

  async function register(registration: Registration, signal: AbortSignal): Promise<Registered> {
    const requestedAt = clock.now()
    try {
      const registered = await client.register(registration, { signal, members: true, since: view.listing() })
      hasRegistered = true
      // The list is absent if a proxy has dropped the Prefer header, or if the token may not read it.
      receive(registered.listing ?? (await client.members({ signal })), requestedAt)
      return registered
    } catch (cause) {
      signal.throwIfAborted()
      view.fail(cause, requestedAt)
      throw cause
    } finally {
      live?.resume(view.listing()?.revision)
    }
  }

  function receive(listing: Listing, requestedAt: number): void {
    listedAt = requestedAt
    view.receive(listing, requestedAt)
    const current = warningsOf(listing, view.error())
    for (const warning of current) if (!warnings.includes(warning)) log.warn({}, warning)
    warnings = current
  }

  function ageError(): RollcallError | undefined {
    if (view.listing() === undefined) return new RollcallError('timeout', `${clientOptions.url} has not responded yet.`)
    // Half a TTL is more than the time between two renewals, and by default less than a drain waits.
    const isOld = Math.abs(clock.now() - listedAt) > (ttlMs() ?? Infinity) / 2
    return isOld ? new RollcallError('stale', OLD_LIST) : undefined
  }

  function startLive(): LiveTransport | undefined {
    const handlers = { onPush, onProbe: canProbe() ? probes.witness : undefined, onUnavailable }
    if (!clientOptions.fetch) return createLiveTransport({ id, ...handlers, clock, signal: closing.signal })
    onUnavailable('a WebSocket would bypass the fetch option')
    return undefined
  }

  /** Returns the push's revision if a service that drains may be waiting for a confirmation. */
  function onPush(text: string): string | undefined {
    const changes = parsePush(text)
    if (changes === undefined) return undefined
    const { removed } = view.receivePush(changes)
    const hasNotice = changes.members.some(({ status }) => status === 'leaving')
    return hasNotice || removed.length > 0 ? changes.revision : undefined
  }

  function onUnavailable(reason: string): void {
    if (!hasWarnedOfHttp) log.warn({}, `changes arrive with each renewal instead of live, because ${reason}`)
    hasWarnedOfHttp = true
  }

  return {
    register,
    leave: (lease, request) => leaveClient.leave(lease, request),
    hasRegistered: () => hasRegistered,
    listing: () => view.listing(),
    isFailing: () => view.isFailing(),
    error: () => view.error() ?? ageError(),
    suspect: probes.suspect,
    close: () => closing.abort(),
    signal: closing.signal,
  }
}
