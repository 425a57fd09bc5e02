// The `consul` source. It runs one blocking query (long poll) for each datacenter, and merges their latest results into one observation.
import { describeError, RollcallError } from '../../../core/common/error.ts'
import type { Observation } from '../../../core/model/member.ts'
import {
  type ConsulOptions,
  consulOptionsSchema,
  type HealthQuery,
  healthPath,
  readHealth,
  readIndex,
} from '../../../core/sources/consul.ts'
import { ownFamily } from '../../../core/sources/family.ts'
import { type ParsedResponse, outcomeOf, together } from '../../../core/sources/outcome.ts'
import { basenameFor } from '../../../sources/shared/basename.ts'
import { withProxyInErrors, proxyOf, viaProxy } from '../../../runtime/http/failure.ts'
import { type HttpResponse, jsonOf, refusal, send } from '../../../runtime/http/request.ts'
import type { Source, SourceContext } from '../../../sources/source.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import { jitter } from '../../../core/common/backoff.ts'
import { createStream } from '../../../runtime/stream.ts'
import { createRateLimiter, failureWaitMs } from '../../../sources/shared/rate-limit.ts'
import { createConsulLease, tryRegistration } from './registration.ts'
import { type LeaseKeeper, withPreflight } from '../../../clients/typescript/lease.ts'

// 10,000 instances with their checks have some 15 MB.
const MAX_BYTES = 32 * 1024 * 1024
// The default interval of a topology, for a context without one.
const INTERVAL_MS = 5_000
// Consul reads a wait of 0 as 5 minutes.
const MIN_WAIT_MS = 100
// Consul waits at most 10 minutes, and fetch waits at most 5 minutes for the response headers.
const MAX_WAIT_MS = 240_000
// A server hears from its leader several times a second.
const MAX_CONTACT_MS = 5_000
// Consul makes each wait up to a 16th longer, so that not all clients call again at once.
const SPREAD = 17 / 16

const ADVICE: Readonly<Record<number, string>> = {
  400: 'Check filter.',
  403: 'Check token, and that it may read the service and its nodes (service:read, node:read).',
  429: 'Consul is limiting the request rate. Raise interval.',
  500: 'Check filter, that Consul has a leader, and that the datacenter exists.',
}

interface HealthResult extends ParsedResponse {
  /** How long the query took, in ms. */
  readonly tookMs: number
  /** Absent if the endpoint does not support blocking queries. */
  readonly index: number | undefined
}

type Part = ParsedResponse | RollcallError

/**
 * Lists the instances of a service in Consul, through the health endpoint. `watch` waits for changes with a blocking query in each
 * datacenter, and gives the list at least every interval. With `register` this node is registered with the Consul agent: `watch` renews
 * that as long as it runs, `look` does it once. If one datacenter fails, the result is `partial`. If all fail, it is `failed`, with
 * `http_<status>`, `unreachable`, `timeout`, `bad_answer` or `acl_filtered`.
 */
export function createConsulSource(clock: Clock = systemClock): Source<ConsulOptions> {
  const leaseOf = createConsulLease(clock)
  return {
    options: consulOptionsSchema,
    async look(options, context) {
      await leaseOf(options, context)?.announce(context.signal)
      const at = context.now()
      const queries = datacentersOf(options).map((datacenter) =>
        attempt(queryHealth({ datacenter }, { options, context, clock })),
      )
      const found = { source: context.source, at, ...outcomeOf(together(await Promise.all(queries))) }
      if (!context.listenOnly || context.self === undefined || !options.register) return found
      return await withPreflight(found, () => tryRegistration(options, context, clock))
    },
    watch: (options, context) => follow({ options, context, clock }, leaseOf(options, context, { isStart: true })),
    async leave(options, context) {
      await leaseOf(options, context)?.leave(context.signal)
    },
  }
}

interface HealthRequest {
  options: ConsulOptions
  context: SourceContext
  clock: Clock
}

async function* follow(
  { options, context, clock }: HealthRequest,
  lease: LeaseKeeper | undefined,
): AsyncGenerator<Observation> {
  const done = new AbortController()
  const signal = AbortSignal.any([context.signal, done.signal])
  const datacenters = datacentersOf(options)
  const latest = new Map<string | undefined, Part>()
  let [hasChanged, at] = [false, 0]
  const { wake, read } = createStream(next, signal)

  /** Creates the next observation; undefined if there is nothing new. The list is complete only after every datacenter has answered. */
  function next(): Observation | undefined {
    if (!hasChanged || latest.size < datacenters.length) return undefined
    hasChanged = false
    // The other datacenters are in blocking queries, so their last results still hold. Each observation needs a later time than the last.
    at = Math.max(context.now(), at + 1)
    return { source: context.source, at, ...outcomeNow([...latest.values()]) }
  }

  await lease?.announce(signal)
  const renewing = lease?.keep(signal)
  const streams = datacenters.map(async (datacenter) => {
    try {
      for await (const part of watchDatacenter(datacenter, { options, clock, context: { ...context, signal } })) {
        latest.set(datacenter, part)
        hasChanged = true
        wake()
      }
    } catch (error) {
      // Consul's errors are yielded as results, so this is a bug in rollcall, and must surface.
      if (!signal.aborted) done.abort(error)
    }
  })

  try {
    yield* read()
    if (done.signal.aborted) throw done.signal.reason
  } finally {
    done.abort()
    await Promise.all([...streams, renewing])
  }
}

/** Gives each response of one datacenter. It follows the rules of https://developer.hashicorp.com/consul/api-docs/features/blocking */
async function* watchDatacenter(datacenter: string | undefined, request: HealthRequest): AsyncGenerator<Part> {
  const { clock, context } = request
  const { signal, intervalMs = INTERVAL_MS } = context
  const limit = createRateLimiter(intervalMs, clock)
  let index: number | undefined
  let failures = 0
  while (!signal.aborted) {
    const waitMs = Math.max(MIN_WAIT_MS, Math.min(Math.floor(jitter(intervalMs, clock) / SPREAD), MAX_WAIT_MS))
    const since = index === undefined ? undefined : { index, waitMs }
    const response = await attempt(queryHealth({ datacenter, since }, request))
    if (signal.aborted) return
    yield response
    if (response instanceof RollcallError) {
      // After a failure another server may respond, with other indexes.
      index = undefined
      await clock.sleep(failureWaitMs(response, { failures: failures++, intervalMs, clock }), signal)
      continue
    }
    failures = 0
    const wentBack = since !== undefined && response.index !== undefined && response.index < since.index
    index = wentBack ? undefined : response.index
    if (response.index === undefined) await clock.sleep(jitter(intervalMs, clock), signal)
    else if (since !== undefined && response.tookMs < waitMs) await limit(signal)
  }
}

async function queryHealth(
  { datacenter, since }: HealthQuery,
  { options, context, clock }: HealthRequest,
): Promise<HealthResult> {
  const basename = basenameFor(options.basename, context)
  const { url, token, timeout } = options
  const response = await send(
    {
      target: `${url}${healthPath(options, { datacenter, since })}`,
      // Shown without the index, which changes, so that the same failure has the same message.
      shown: `${url}${healthPath(options, { datacenter })}`,
      ...(token !== undefined && { headers: { 'X-Consul-Token': token } }),
      timeoutMs: timeout + Math.ceil((since?.waitMs ?? 0) * SPREAD),
      maxBytes: MAX_BYTES,
      clock,
    },
    context,
  )
  if (response.status !== 200) throw refusal(response, { advice: ADVICE })
  const body = jsonOf(response)
  const { members, warnings } = withProxyInErrors(viaProxy(proxyOf(context.fetch, url)), () =>
    readHealth(body, {
      basename,
      health: options.health,
      family: ownFamily(context.self),
    }),
  )
  const where = datacenter === undefined ? '' : ` in datacenter ${datacenter}`
  const stale = stalenessWarning(response)
  const hidden = aclWarning(response, { isAnonymous: token === undefined, isEmpty: members.length === 0 })
  if (hidden !== undefined && members.length === 0) throw new RollcallError('acl_filtered', hidden)
  return {
    members,
    warnings: [...warnings, ...[hidden, stale].filter((each) => each !== undefined)],
    emptyReasons: [
      { reason: `no ${options.health === 'any' ? '' : 'passing '}instance of ${options.service}${where}` },
    ],
    tookMs: response.receivedAt - response.sentAt,
    index: readIndex(response.headers.get('x-consul-index')),
  }
}

/**
 * Why instances may be missing. If the token may not read some instances, Consul leaves them out without an error, and a header says
 * so. Without a token only the header with the default policy gives a hint.
 */
function aclWarning(
  { target, headers }: HttpResponse,
  { isAnonymous, isEmpty }: { isAnonymous: boolean; isEmpty: boolean },
): string | undefined {
  const isFiltered = headers.get('x-consul-results-filtered-by-acls') === 'true'
  const isDenied = isAnonymous && isEmpty && headers.get('x-consul-default-acl-policy') === 'deny'
  if (!isFiltered && !isDenied) return undefined
  return `Consul ACLs filtered the instances from ${target}. ${ADVICE[403]}`
}

/**
 * Why the list may be out of date. A server that has lost its leader answers with what it knew, if `discovery_max_stale` or a proxy allows
 * that. https://developer.hashicorp.com/consul/api-docs/features/consistency
 */
function stalenessWarning({ target, headers }: HttpResponse): string | undefined {
  // The responses of a stream always say that there is no leader.
  const isStreamed = headers.get('x-consul-query-backend') === 'streaming'
  const hasLeader = isStreamed || headers.get('x-consul-knownleader') !== 'false'
  if (hasLeader && !(Number(headers.get('x-consul-lastcontact')) > MAX_CONTACT_MS)) return undefined
  return `The list from ${target} may be stale: the Consul server has lost contact with its leader.`
}

/** The datacenters to query; undefined is the Consul agent's own. */
function datacentersOf({ datacenters }: ConsulOptions): (string | undefined)[] {
  return datacenters === undefined ? [undefined] : [...new Set(datacenters)]
}

async function attempt<T>(work: Promise<T>): Promise<T | RollcallError> {
  try {
    return await work
  } catch (error) {
    if (error instanceof RollcallError) return error
    throw error
  }
}

function outcomeNow(parts: readonly Part[]) {
  try {
    return outcomeOf(together(parts))
  } catch (error) {
    return { outcome: 'failed' as const, error: describeError(error) }
  }
}
