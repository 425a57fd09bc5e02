// One call of the discovery function's HTTP API: the token, the retries, and the errors.
import type * as z from 'zod/mini'
import { problemSchema } from '../../core/protocol/documents.ts'
import { backoffMs, spread } from '../../core/common/backoff.ts'
import { RollcallError } from '../../core/common/error.ts'
import { factOf, firstLine } from '../../core/common/excerpt.ts'
import { parseJson } from '../../core/common/json.ts'
import { SCOPE_ADVICE } from '../../core/config/scopes.ts'
import type { Clock } from '../../runtime/clock.ts'
import { requireClock } from '../../runtime/guards.ts'
import { http1Fetch } from '../../runtime/http/http1.ts'
import { type HttpResponse, jsonOf, refusal, send } from '../../runtime/http/request.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'

/** How to call a function. */
export interface CallerOptions {
  /** @default no token: the function must have `auth: none` */
  readonly token?: string | undefined
  /** Returns the token for each request, instead of `token`. It may take twice as long as a response. */
  readonly readToken?: (() => Promise<string>) | undefined
  /**
   * How long a response may take, in ms, in addition to `waitMs`.
   * @default 5000
   */
  readonly timeoutMs?: number | undefined
  /**
   * How many times a call is retried after a transient failure.
   * @default 2
   */
  readonly retries?: number | undefined
  /** @default the global `fetch`, without HTTP/2 */
  readonly fetch?: typeof fetch | undefined
  /** @default systemClock */
  readonly clock?: Clock | undefined
}

/** The options of every call. */
export interface RequestOptions {
  /** Aborts the call, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

interface ApiRequest {
  readonly method?: string
  readonly path: string
  /** Messages do not show it, because it differs from call to call. */
  readonly query?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
  readonly waitMs?: number
}

/** Resolves with a successful response, and rejects with the function's error. */
export type Caller = (request: ApiRequest, options: RequestOptions) => Promise<HttpResponse>

/** A body, and the URL that it is from. */
export type ResponseText = Pick<HttpResponse, 'target' | 'text'>

const TIMEOUT_MS = 5_000
// `readToken` may have to log in first. With 10 s, a renewal and its retry still fit into a lease of 30 s.
const TOKEN_TIMEOUTS = 2
const RETRIES = 2
// Retries are for a lost packet or an instance that is starting. Both pass within a second.
const BACKOFF = { baseMs: 500, maxMs: 5_000 }
// If the function asks for a longer wait, the caller gets the error and decides.
const MAX_RETRY_AFTER_MS = 10_000
// 10,000 members with addresses and meta are below 4 MB, and a plan carries the state of as many.
const MAX_BYTES = 8 * 1024 * 1024
// Transient failures. All calls are idempotent, so they can be retried.
const TRANSIENT = new Set(['unreachable', 'timeout'])
const TRANSIENT_STATUS = new Set([429, 500, 502, 503, 504])
// The code `internal` means a bug in this process. An internal error of the function must not look like one.
const CODE = /^(?!internal$)[a-z][a-z0-9_]{0,63}$/

// The function's `detail` has one or two sentences.
const MAX_DETAIL = 400

const ADVICE: Readonly<Record<number, string>> = {
  400: 'Correct the request.',
  401: "Check token. rollcall token prints a new one, with the sha256 for the function's auth.",
  403: "Check the token's topologies, verbs and nodes in the function's auth.",
  404: 'Check url, and that the function has this topology.',
  409: 'Resolve the conflict and try again.',
  413: 'Send a smaller request. For a registration, shorten meta.',
  429: 'The function is rate-limiting requests. Raise interval.',
  500: "See the function's log.",
  503: "See the function's log for the failing source.",
}
const ADVICE_BY_CODE: Readonly<Record<string, string>> = {
  verb_forbidden: SCOPE_ADVICE,
  tls_required: 'Rotate the token, and use an https:// URL. On a private network, see allowPlainHttp.',
  no_registry: "Add a registry to the function's topology, or do not register with it.",
  left: 'Restart the node to get a new id. With rollcall once, wait for three times the ttl.',
  replaced:
    'Another start of the node holds the lease. If its agent is running, set agent.listen so that rollcall leave can ask that agent.',
  registry_full: "Raise maxMembers in the function's topology.",
}

/** The URL below which a topology has its routes. */
export function topologyUrl({ url, topology }: { url: string; topology: string }): string {
  return `${url.replace(/\/+$/, '')}/v1/topologies/${encodeURIComponent(topology)}`
}

/** Creates a caller, which retries transient failures and honours `Retry-After`. */
export function createCaller(options: CallerOptions): Caller {
  const { readToken, retries = RETRIES, timeoutMs = TIMEOUT_MS } = options
  const clock = requireClock(options.clock)
  const fetchImpl = options.fetch ?? http1Fetch
  // The token is sent in a second header only after a proxy has replaced the first: many access logs redact
  // only Authorization.
  let isAuthorizationReplaced = false

  async function call(
    request: ApiRequest,
    { signal = new AbortController().signal }: RequestOptions,
  ): Promise<HttpResponse> {
    for (let failures = 0; ; failures++) {
      const outcome = await attempt(request, signal)
      if (!('error' in outcome)) return outcome.response
      const { error, isTransient } = outcome
      const { retryAfterMs = 0 } = error
      if (!isTransient || failures >= retries || retryAfterMs > MAX_RETRY_AFTER_MS) throw error
      // Every caller gets the same Retry-After. Jitter of up to the same time keeps them from all retrying together.
      const randomMs = Math.max(backoffMs(failures, { ...BACKOFF, clock }), spread(retryAfterMs, clock))
      await clock.sleep(retryAfterMs + randomMs, signal)
      signal.throwIfAborted()
    }
  }

  async function attempt(
    given: ApiRequest,
    signal: AbortSignal,
  ): Promise<{ response: HttpResponse } | { error: RollcallError; isTransient: boolean }> {
    const { path, query = '', waitMs = 0, headers, ...request } = given
    try {
      const deadline = { ms: TOKEN_TIMEOUTS * timeoutMs, signal, clock, expected: 'readToken' }
      const token = readToken ? await withDeadline(() => readToken(), deadline) : options.token
      const authorization = token !== undefined && { Authorization: `Bearer ${token}` }
      const second = token !== undefined && isAuthorizationReplaced && { 'Rollcall-Token': token }
      const response = await send(
        {
          ...request,
          target: `${path}${query}`,
          shown: path,
          headers: { ...authorization, ...second, ...headers },
          timeoutMs: timeoutMs + waitMs,
          maxBytes: MAX_BYTES,
          clock,
        },
        { fetch: fetchImpl, signal, now: clock.now },
      )
      if (authorization && !second && response.status === 401 && response.headers.has('rollcall-token')) {
        isAuthorizationReplaced = true
        return await attempt(given, signal)
      }
      const isSuccess =
        response.status === 200 ||
        (response.status === 204 && headers?.['Prefer'] === 'return=minimal') ||
        (response.status === 304 && headers?.['If-None-Match'] !== undefined)
      return isSuccess ? { response } : { error: refused(response), isTransient: TRANSIENT_STATUS.has(response.status) }
    } catch (error) {
      signal.throwIfAborted()
      if (!(error instanceof RollcallError)) throw error
      return { error, isTransient: TRANSIENT.has(error.code) }
    }
  }

  return call
}

function refused(response: HttpResponse): RollcallError {
  const { data } = problemSchema.safeParse(parseJson(response.text))
  if (data === undefined) return refusal(response, { advice: ADVICE })
  const code = CODE.test(data.code) ? data.code : undefined
  const specific = code !== undefined && Object.hasOwn(ADVICE_BY_CODE, code) ? ADVICE_BY_CODE[code] : undefined
  const advice = specific === undefined ? ADVICE : { ...ADVICE, [response.status]: specific }
  return refusal(response, {
    advice,
    code,
    detail: `${firstLine(data.code)} (${factOf(firstLine(data.detail, MAX_DETAIL))})`,
  })
}

/** Validates the JSON of a response. Throws `bad_answer`. */
export function parsed<Parsed>(response: ResponseText, schema: z.ZodMiniType<Parsed>): Parsed {
  const { data, error } = schema.safeParse(jsonOf(response))
  if (error === undefined) return data
  throw notADocument(response, error.issues[0]?.path.join('.') || 'its root')
}

/** The error for a response that is invalid at `where`. */
export function notADocument({ target }: ResponseText, where: string): RollcallError {
  const message = `The response from ${target} is not from a rollcall function (invalid at ${where}). Check url.`
  return new RollcallError('bad_answer', message)
}
