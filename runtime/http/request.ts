// The HTTP client of the sources and of `rollcall/client`. Every request has a timeout and a size limit, follows no redirect, and has its secrets
// redacted from any error. `send` returns a response of any status; the caller then uses `jsonOf` or `refusal`.
import { AnyCodeError, RollcallError } from '../../core/common/error.ts'
import { excerpt, firstLine, joinMessages } from '../../core/common/excerpt.ts'
import { parseJson } from '../../core/common/json.ts'
import { tokensIn, withoutSecrets } from '../../core/schema/redact.ts'
import { readBody } from './body.ts'
import type { Clock } from '../clock.ts'
import { networkError, proxyOf, viaProxy } from './failure.ts'
import { withDeadline } from '../with-timeout.ts'

// No API sends a longer error body, and redacting secrets in 32 MiB would take seconds.
const MAX_ERROR_BODY = 65_536
const DAY_MS = 86_400_000

/** One HTTP request whose response is JSON. */
export interface HttpRequest {
  /** The whole URL. It must not contain a secret. */
  readonly target: string
  /** The URL in messages. Set it if a part of the real one changes with each request. @default target */
  readonly shown?: string
  /** @default 'GET' */
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  /** The body, as JSON text if `headers` have no other Content-Type. */
  readonly body?: string
  /** Strings in the request that messages must not quote, besides the tokens in `headers`. */
  readonly secrets?: readonly string[]
  /** How long the response may take, with its body, in ms. */
  readonly timeoutMs: number
  /** The largest body, in bytes after decompression. */
  readonly maxBytes: number
  readonly clock?: Clock
}

/** What a request needs from its caller. */
export interface HttpContext {
  readonly fetch: typeof fetch
  readonly signal: AbortSignal
  /** Ms since the Unix epoch. */
  readonly now: () => number
}

/** A response of any status, with its whole body. */
export interface HttpResponse {
  /** The URL for messages, with the proxy that the request went through. */
  readonly target: string
  readonly status: number
  readonly headers: Headers
  /** The body. Unless it is JSON with status 200, this is only its start, without secrets, for messages. */
  readonly text: string
  /** The body as it was sent. */
  readonly whole: string
  /** When the request was sent, in ms since the Unix epoch. */
  readonly sentAt: number
  /** When the headers of the response arrived, in ms since the Unix epoch. */
  readonly receivedAt: number
}

/**
 * Sends one request for JSON and returns the response, whatever its status. Does not follow redirects: they could take a token to a host that
 * nobody configured. Throws `timeout`, `bad_answer` (too large) or an error of {@link networkError}, or the reason of the signal if it was
 * aborted.
 */
export async function send(given: HttpRequest, context: HttpContext): Promise<HttpResponse> {
  const { target, timeoutMs, clock } = given
  const proxy = proxyOf(context.fetch, target)
  const shown = `${given.shown ?? target}${viaProxy(proxy)}`
  const request = { ...given, shown, secrets: [...secretsIn(given), ...(proxy?.secrets ?? [])] }
  try {
    const deadline = { ms: timeoutMs, signal: context.signal, clock, expected: `a response from ${shown}` }
    return await withDeadline((signal) => exchange(request, { ...context, signal }), deadline)
  } catch (cause) {
    context.signal.throwIfAborted()
    if (cause instanceof RollcallError) throw cause
    throw networkError(cause, { server: shown, secrets: request.secrets })
  }
}

/** Parses the body as JSON. Throws `bad_answer` with the beginning of the body. */
export function jsonOf({ target, text }: Pick<HttpResponse, 'target' | 'text'>): unknown {
  const parsed = parseJson(text)
  if (parsed !== undefined) return parsed
  const got = text === '' ? 'an empty body' : excerpt(text)
  throw new RollcallError('bad_answer', `${target} returned ${got} instead of JSON. Check url.`)
}

/** What the caller adds to the error for an HTTP status. */
export interface StatusErrorOptions {
  /** What the user should check, by status, as whole sentences. */
  readonly advice: Readonly<Record<number, string>>
  /** The code of the error. @default `http_<status>` */
  readonly code?: string | undefined
  /** The server's own message. @default the first line of the body */
  readonly detail?: string | undefined
}

/** Creates the error for a response whose status is not 200. It says what to check, and carries the server's Retry-After. */
export function refusal(
  { target, status, headers, text, receivedAt }: HttpResponse,
  { advice, code = `http_${status}`, detail = firstLine(text) }: StatusErrorOptions,
): RollcallError {
  const location = headers.get('location')
  const got = [status, detail, status < 400 && location !== null && `to ${location.split('?', 1)[0]}`]
    .filter(Boolean)
    .join(' ')
  const usual = status === 407 ? "Check the proxy's user and password." : 'Check url.'
  const message = joinMessages([`${target} returned HTTP ${got}`, advice[status] ?? usual])
  return new AnyCodeError(code, message, {
    retryAfterMs: retryAfter(headers.get('retry-after'), receivedAt),
  })
}

async function exchange(
  request: HttpRequest & { shown: string; secrets: string[] },
  { fetch, signal, now }: HttpContext,
): Promise<HttpResponse> {
  const { target, shown, secrets, method = 'GET', body, maxBytes } = request
  const type = body !== undefined && { 'Content-Type': 'application/json' }
  const headers = { Accept: 'application/json', ...type, ...request.headers }
  const sentAt = now()
  const response = await fetch(target, {
    method,
    headers,
    redirect: 'manual',
    signal,
    ...(body !== undefined && { body }),
  })
  const receivedAt = now()
  const bytes = await readBody(response.body, maxBytes)
  if (bytes === undefined) {
    throw new RollcallError('bad_answer', `The response from ${shown} exceeds ${maxBytes} bytes.`)
  }
  const decoded = new TextDecoder().decode(bytes)
  // Messages quote the start of a body that is an error or is not JSON. Some servers and proxies echo the request there.
  const isJson = response.status === 200 && /^\s*[{[]/.test(decoded)
  const text = isJson ? decoded : withoutSecrets(decoded.slice(0, MAX_ERROR_BODY), secrets, '(token)')
  return { target: shown, status: response.status, headers: response.headers, text, whole: decoded, sentAt, receivedAt }
}

/** The strings in a request that messages must not quote. */
function secretsIn({ headers, secrets = [] }: HttpRequest): string[] {
  // A shorter string is a word like `true`, not a secret.
  return [...tokensIn(headers), ...secrets.filter(({ length }) => length > 7)]
}

/** Parses a Retry-After header (RFC 9110, section 10.2.3), in seconds or as a date, into ms. Capped at a day, since timers have a limit. */
export function retryAfter(value: string | null, now: number): number | undefined {
  if (value === null) return undefined
  const ms = /^\d+$/.test(value) ? Number(value) * 1_000 : Date.parse(value) - now
  return Number.isNaN(ms) ? undefined : Math.min(Math.max(0, ms), DAY_MS)
}
