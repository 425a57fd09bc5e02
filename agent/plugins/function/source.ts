// The `function` source, which reads the members from a discovery function by long polling. The function caches its own sources, so a response may
// repeat an earlier lookup. Each observation is therefore dated by when the function queried its sources, not by when the response arrived, and a
// repeat does not count as new evidence that a node is missing.
import { type FunctionOptions, functionOptionsSchema } from '../../../core/sources/function.ts'
import { isListedService } from '../../../core/sources/services.ts'
import { describeError } from '../../../core/common/error.ts'
import { factOf } from '../../../core/common/excerpt.ts'
import { type Member, memberNamed, type Observation, withNotices } from '../../../core/model/member.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { remarksOf, upstreamNotice } from '../../../core/model/notice.ts'
import { type Asked, type Api, type ClientOptions, createApi, type Listing } from '../../../clients/typescript/api.ts'
import type { Source, SourceContext } from '../../../sources/source.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import { jitter, spread } from '../../../core/common/backoff.ts'
import { readTokenFile } from '../../../runtime/value-file.ts'
import { createHostsFilter } from './hosts.ts'
import { createLeaseKeeper, type LeaseKeeper, ONCE, withPreflight } from '../../../clients/typescript/lease.ts'
import { createRegistryReader } from './registry.ts'
import { createReporter, type Reporter } from './reporter.ts'
import {
  type IncarnationContext,
  leaveEarlierLease,
  singleRunId,
  warnOfShortLease,
  withOwnLeave,
} from './single-run.ts'
import { withDeadline } from '../../../runtime/with-timeout.ts'
import { createRateLimiter, failureWaitMs } from '../../../sources/shared/rate-limit.ts'

// The default interval of a topology, for a context without one.
const INTERVAL_MS = 5_000
// Load balancers close a connection that is idle for a minute, and a function waits at most 30 s.
const WAIT_MS = 25_000
// If an unchanged response comes before this fraction of the wait, the function did not hold the long poll.
const MIN_WAITED_FRACTION = 0.9
// A server that is stopping declines one long poll. After this many in a row, the host has none.
const MAX_DECLINES = 2
// Twice the default of `confirm`, the longest time that a node must be missing before it is removed.
const FAST_POLL_MS = 600_000
// A source has 2 s to announce a leave, also if the node hangs.
const LEAVE_INCARNATION_MS = 1_000

const LISTS_SERVICES = {
  code: 'lists_services',
  message: "The function's topology lists services, which an agent cannot dial. Use a topology without port.",
}

/** The `function` source. */
export interface FunctionSource extends Source<FunctionOptions> {
  /** Sends the node's report, unless the last lookup or renewal has sent the same. A round calls it at its end. */
  readonly sendReport: (signal: AbortSignal) => Promise<void>
}

/** What a test may replace: the clock, and the random id of each start. */
export interface FunctionSeams {
  clock?: Clock
  newId?: () => string
}

/**
 * Reads the members of a topology from a deployed rollcall function. A stale response of the function is `failed` here, with its
 * members. `watch` uses long polling. With `register` this node is registered there: `watch`
 * renews the lease as long as it runs, `look` takes one lease. Throws the code of the function's problem, `http_<status>`,
 * `unreachable`, `timeout` or `bad_answer`.
 */
export function createFunctionSource({
  clock = systemClock,
  newId = () => crypto.randomUUID(),
}: FunctionSeams = {}): FunctionSource {
  const observe = createReader()
  const applyHosts = createHostsFilter()
  const applyRegistry = createRegistryReader()
  let client: Api | undefined
  let lease: LeaseKeeper | undefined
  let reporter: Reporter | undefined
  let id: string | undefined
  let singleId = ONCE
  let hasWarned = false

  function read(listing: Listing, { register }: FunctionOptions, context: SourceContext): Observation {
    // `rollcall look` dials nobody, so it may show them.
    if (!context.listenOnly && listing.members.some(isListedService)) {
      return { source: context.source, at: context.now(), outcome: 'failed', error: LISTS_SERVICES }
    }
    const observation = applyHosts(observe(listing, context.source), listing, context)
    // A single query, as in `rollcall look`, does not register.
    const isPending = !context.listenOnly && lease?.grantedMs() === undefined
    const registration = isPending ? 'pending' : 'done'
    return applyRegistry(observation, listing, { ...context, registration: register ? registration : 'off' })
  }

  function clientOptions(
    { url, topology = '', token, tokenFile, timeout }: FunctionOptions,
    { fetch, now }: SourceContext,
  ): ClientOptions {
    // No retries, because the source is queried again anyway.
    const rest = { fetch, clock: { ...clock, now }, timeoutMs: timeout, retries: 0 }
    const advice = 'Put only the token in tokenFile, and make it readable by this user.'
    const readToken = tokenFile === undefined ? undefined : () => readTokenFile(tokenFile, advice)
    return { url, topology, token, readToken, ...rest }
  }

  function clientOf(options: FunctionOptions, context: SourceContext): Api {
    client ??= createApi(clientOptions(options, context))
    return client
  }

  /** Returns what sends this node's report; undefined if the caller is not the agent of a node. */
  function reporterOf(options: FunctionOptions, context: IncarnationContext): Reporter | undefined {
    const { self, report: read, listenOnly, log } = context
    if (read === undefined || self === undefined || listenOnly) return undefined
    const keeper = leaseOf(options, context)
    const parts = { self, read, keeper, log, clock: { ...clock, now: context.now } }
    reporter ??= createReporter({ ...parts, client: clientOptions(options, context) })
    return reporter
  }

  /** Returns the keeper of this node's lease; undefined if the node must not be registered. */
  function leaseOf(options: FunctionOptions, context: SourceContext): LeaseKeeper | undefined {
    const { self, source, log, address = () => undefined } = context
    const { register } = options
    if (!register || self === undefined || context.listenOnly) return undefined
    const { ttl: ttlMs, meta } = register === true ? {} : register
    const own = {
      client: clientOf(options, context),
      source,
      self,
      address,
      log,
      clock: { ...clock, now: context.now },
    }
    lease ??= createLeaseKeeper({ ...own, ttlMs, meta, id: () => id ?? singleId, report: () => reporter?.take() })
    return lease
  }

  return {
    options: functionOptionsSchema,

    async look(options, context: IncarnationContext) {
      const { signal, self, listenOnly, incarnation } = context
      const client = clientOf(options, context)
      const keeper = leaseOf(options, context)
      const reporting = reporterOf(options, context)
      if (keeper !== undefined && self !== undefined && id === undefined)
        singleId = await singleRunId(incarnation, { client, node: self, signal })
      const registered = (await keeper?.announce(signal, { members: true }))?.listing
      if (id === undefined) hasWarned ||= warnOfShortLease(keeper?.grantedMs(), context)
      const observation = read(registered ?? (await client.members({ signal })), options, context)
      // An agent with `watch: false` has no other occasion.
      if (keeper === undefined || keeper.isRefused()) await reporting?.sendIfDue(signal)
      if (keeper !== undefined && self !== undefined && registered === undefined)
        return withOwnLeave(observation, { node: self, id: id ?? singleId, now: context.now() })
      // `rollcall look` should show the registration error that an agent would get.
      if (!listenOnly || self === undefined || !options.register) return observation
      return await withPreflight(observation, () => tryRegistration(client, self, signal))
    },

    watch(options, context) {
      id ??= newId()
      const parts = { lease: leaseOf(options, context), reporter: reporterOf(options, context) }
      const readListing = (listing: Listing) => read(listing, options, context)
      return follow({ client: clientOf(options, context), ...parts, context, clock, read: readListing })
    },

    sendReport: async (signal) => await reporter?.sendIfDue(signal),

    async leave(options, context: IncarnationContext) {
      const { signal, self, incarnation } = context
      const keeper = leaseOf(options, context)
      if (keeper === undefined || self === undefined) return
      if (id !== undefined) return await keeper.leave(signal)
      const registered = { client: clientOf(options, context), node: self, signal }
      const limit = { ms: LEAVE_INCARNATION_MS, signal, clock, expected: self }
      singleId = await singleRunId(() => withDeadline(async () => await incarnation?.(), limit), registered)
      await keeper.leave(signal).catch((refusal: unknown) => leaveEarlierLease(refusal, singleId, registered))
    },
  }
}

/**
 * Sends a registration without an id. The function checks the token and the topology first, and then rejects the body, so
 * nothing is registered. Rejects with any other error.
 */
async function tryRegistration(client: Api, node: NodeName, signal: AbortSignal): Promise<void> {
  try {
    await client.register({ node, id: '' }, { signal })
  } catch (error) {
    if (describeError(error).code !== 'bad_body') throw error
  }
}

interface FunctionWatch {
  client: Api
  lease: LeaseKeeper | undefined
  reporter: Reporter | undefined
  context: SourceContext
  clock: Clock
  read: (listing: Listing) => Observation
}

async function* follow({ client, lease, reporter, context, clock, read }: FunctionWatch): AsyncGenerator<Observation> {
  const { source, now, intervalMs = INTERVAL_MS } = context
  const done = new AbortController()
  const signal = AbortSignal.any([context.signal, done.signal])
  if (signal.aborted) return
  const limit = createRateLimiter(intervalMs, clock)
  const needsFastPoll = createFastPollCheck(clock)
  // The longest wait that the network allows. It shrinks when a proxy closes a long poll.
  let longestMs = WAIT_MS
  let wasInterrupted = false
  let declines = 0
  let [responses, failures, revision] = [0, 0, '']
  let first = (await lease?.announce(signal, { members: true }))?.listing
  const background = Promise.all([lease?.keep(signal), reporter?.keep(signal)])

  async function longPoll(waitMs: number): Promise<Listing> {
    const startedAt = clock.now()
    wasInterrupted = false
    try {
      const listing = first ?? (await client.members({ waitMs, signal }))
      first = undefined
      return listing
    } catch (error) {
      const tookMs = clock.now() - startedAt
      if (signal.aborted || tookMs < intervalMs || describeError(error).retryAfterMs) throw error
      // A proxy with a shorter timeout may have closed the request. A call without a wait shows whether the function works.
      longestMs = Math.max(Math.min(intervalMs, WAIT_MS), tookMs / 2)
      wasInterrupted = true
      // Or the function has stopped, and closed the requests of all its callers at the same moment.
      await clock.sleep(spread(intervalMs, clock), signal)
      return await client.members({ signal })
    }
  }

  try {
    while (!signal.aborted) {
      const startedAt = clock.now()
      // All agents may have started together. A wide jitter on the first waits spreads them out.
      const vary = responses < 2 ? spread : jitter
      // A long poll whose connection has died hides new nodes until it times out. A node's agent can rely on their own
      // dials meanwhile, but a controller cannot.
      const isShort = context.self === undefined || needsFastPoll()
      const waitMs = Math.floor(vary(isShort ? Math.min(intervalMs, longestMs) : longestMs, clock))
      let listing: Listing
      try {
        listing = await longPoll(declines >= MAX_DECLINES ? 0 : waitMs)
      } catch (thrown) {
        if (signal.aborted) return
        const error = describeError(thrown)
        // Another host may respond after an outage.
        declines = 0
        yield { source, at: now(), outcome: 'failed', error }
        await clock.sleep(failureWaitMs(error, { failures: failures++, intervalMs, clock }), signal)
        continue
      }
      if (signal.aborted) return
      failures = 0
      responses++
      if (declines < MAX_DECLINES) declines = listing.waits ? 0 : declines + 1
      lease?.checkHolder(listing)
      const observation = read(listing)
      const hasChanged = listing.revision !== revision
      revision = listing.revision
      if (hasChanged) needsFastPoll(observation)
      const notice = lease?.notice()
      yield notice === undefined ? observation : withNotices(observation, [notice])
      const tookMs = Math.max(0, clock.now() - startedAt)
      if (hasChanged) await limit(signal)
      else if (wasInterrupted) continue
      else if (listing.waits && tookMs >= MIN_WAITED_FRACTION * waitMs) longestMs = Math.min(WAIT_MS, 2 * longestMs)
      else {
        const restMs = vary(intervalMs, clock) - tookMs
        // A function that stops ends the waits of all its callers at the same moment.
        await clock.sleep(restMs > 0 ? restMs : spread(intervalMs, clock), signal)
      }
    }
  } finally {
    done.abort()
    await background
  }
}

/**
 * Whether long polls must be as short as the interval: after startup, and after each response in which a known node is missing. A response
 * counts for at most one interval of the node's grace period, so with 25 s between responses and a 5 s interval, one minute would take five.
 */
function createFastPollCheck(clock: Clock): (observation?: Observation) => boolean {
  let names = new Set<NodeName>()
  let until = clock.now() + FAST_POLL_MS
  return (observation) => {
    if (observation !== undefined && observation.outcome !== 'failed') {
      const { members, outcome } = observation
      const listed = new Set(members.map(({ node }) => node))
      const missing = [...names].filter((node) => !listed.has(node))
      if (outcome === 'complete' && missing.length > 0) until = clock.now() + FAST_POLL_MS
      // Nodes that are leaving are skipped: nothing depends on how long they are missing.
      const stay = members.flatMap(({ node, status }) => (status === 'up' ? [node] : []))
      names = new Set(outcome === 'complete' ? stay : [...stay, ...missing])
    }
    return clock.now() < until
  }
}

/** Creates an observation of each listing, with the time at which its sources were queried. Without a new query it is the same observation. */
function createReader(): (listing: Listing, source: string) => Observation {
  let last: Listing | undefined
  // The members of the query before the last one. An older listing may still have one whose lease has ended since.
  let earlier: readonly Member[] = []
  let observation: Observation | undefined
  return (listing, source) => {
    const { asked, revision } = listing
    if (listing.stale || listing.outcome === 'failed') {
      // Date the failure now, even if the last list is old.
      observation = { source, at: asked.latest + listing.ageMs, ...staleOutcome(listing) }
    } else if (last !== undefined && observation !== undefined && isOlder(listing, last, observation)) {
      // Another instance queried its sources earlier, but a node may have registered there since.
      const known = [last.members, earlier]
      const added = listing.members.filter(({ node }) => known.every((members) => !memberNamed(members, node)))
      const updates = added.map((member) => ({ at: asked.latest + listing.ageMs, member }))
      return { source, at: asked.earliest, ...outcomeOf(listing), updates }
    } else if (last === undefined || observation === undefined || !overlap(last.asked, asked)) {
      earlier = last?.members ?? []
      observation = { source, at: asked.earliest, ...outcomeOf(listing) }
    } else if (revision !== last.revision || observation.outcome === 'failed') {
      // The function has queried another of its sources again, so this is a new observation. The age is that of the oldest source.
      observation = { source, at: observation.at + 1, ...outcomeOf(listing) }
    } else {
      // The function queried no source again. This is the same observation, and it counts once.
      return observation
    }
    last = listing
    return observation
  }
}

/** Whether the sources behind a listing were queried before those of the last one. Not so if this clock was set back. */
function isOlder({ asked, ageMs }: Listing, last: Listing, observation: Observation): boolean {
  return (
    observation.outcome !== 'failed' && asked.latest < last.asked.earliest && observation.at <= asked.latest + ageMs
  )
}

function overlap(a: Asked, b: Asked): boolean {
  return a.earliest <= b.latest && b.earliest <= a.latest
}

function outcomeOf(listing: Listing) {
  const { members, warning, outcome } = listing
  if (outcome === 'complete' && warning === undefined)
    return { outcome, members, ...limitsOf(listing), ...emptyReasonOf(listing) }
  const reason = warning ?? (failuresOf(listing) || 'the discovery function returned a partial list')
  return { outcome: 'partial' as const, members, reason, ...limitsOf(listing), ...upstreamRemarksOf(listing) }
}

/** A list that is not stale has a failed source if that has never responded, or not within the function's `stale`. */
function upstreamRemarksOf(listing: Listing) {
  const { sources, warning } = listing
  if (!sources.some(({ outcome, error }) => outcome === 'failed' && error?.code !== 'no_answer_yet')) return {}
  const failure = upstreamNotice(`A source of the discovery function is down: ${failuresOf(listing)}.`)
  return remarksOf(warning === undefined ? [failure] : [failure, { kind: 'partial', message: warning }])
}

/** Returns the longest cache time of the function's sources and, if it has only one source, that source's maximum number of members. */
function limitsOf({ sources }: Listing): { holdsMs?: number; most?: number } {
  const holdsMs = Math.max(0, ...sources.map((source) => source.holdsMs ?? 0))
  const [only, ...others] = sources
  return {
    ...(holdsMs > 0 && { holdsMs }),
    ...(only?.most !== undefined && others.length === 0 && { most: only.most }),
  }
}

/** Returns the reasons of the function's sources, if they list no node. */
function emptyReasonOf({ members, sources }: Listing): { reason?: string; code?: string } {
  if (members.length > 0) return {}
  const empty = sources.flatMap(({ source, notices = [] }) =>
    notices.filter(({ kind }) => kind === 'empty').map((notice) => ({ source, ...notice })),
  )
  const reasons = empty.map(({ source, message }) => `${message} (source ${source})`)
  const code = empty.find((each) => each.code !== undefined)?.code
  const reason = `the discovery function reports ${reasons.join('; ') || 'no nodes'}`
  return { reason, ...(code !== undefined && { code }) }
}

function staleOutcome(listing: Listing) {
  const problem = `The discovery function's list is stale (${Math.round(listing.ageMs / 1_000)} s old)`
  const message = `${[problem, failuresOf(listing)].filter(Boolean).join(': ')}.`
  return { outcome: 'failed' as const, members: listing.members, error: { code: 'stale', message } }
}

function failuresOf({ sources }: Listing): string {
  const failing = sources.filter(({ outcome }) => outcome !== 'complete')
  return failing
    .map(
      ({
        source,
        outcome,
        error,
        reason = error && [error.code, factOf(error.message)].filter(Boolean).join(', '),
      }) => {
        return `${source} ${outcome === 'failed' ? 'failed' : `is ${outcome}`}${reason === undefined ? '' : ` (${reason})`}`
      },
    )
    .join(', ')
}
