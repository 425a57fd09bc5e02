// Error responses: RFC 9457 problem details, or one line of plain text. Only the codes in `PROBLEMS` reach a caller. Any other error becomes
// `internal`, because its message may contain details that callers must not see.
import { RollcallError } from '../../core/common/error.ts'
import { lineOf, PLAIN } from './plain-text.ts'

/** The response of a route. The app adds the header `X-Request-Id`. */
export interface Reply {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: string | Uint8Array<ArrayBuffer> | null
}

const TITLES = {
  400: 'Bad Request',
  401: 'Unauthorized',
  403: 'Forbidden',
  404: 'Not Found',
  405: 'Method Not Allowed',
  409: 'Conflict',
  413: 'Content Too Large',
  415: 'Unsupported Media Type',
  429: 'Too Many Requests',
  500: 'Internal Server Error',
  503: 'Service Unavailable',
}

/** Every error code that a caller can get, with its HTTP status. */
export const PROBLEMS = {
  bad_body: 400,
  bad_state: 400,
  bad_node: 400,
  bad_query: 400,
  unauthenticated: 401,
  verb_forbidden: 403,
  topology_forbidden: 403,
  node_forbidden: 403,
  host_forbidden: 403,
  tls_required: 403,
  not_found: 404,
  unknown_topology: 404,
  no_registry: 404,
  lists_services: 404,
  not_listed: 404,
  method_not_allowed: 405,
  left: 409,
  replaced: 409,
  body_too_large: 413,
  unsupported_media_type: 415,
  too_many_requests: 429,
  internal: 500,
  no_answer_yet: 503,
  not_ready: 503,
  registry_full: 503,
  store_unavailable: 503,
  auth_not_configured: 503,
  config: 503,
} as const satisfies Record<string, keyof typeof TITLES>

/** An error code that a caller can get. */
export type ProblemCode = keyof typeof PROBLEMS

/** Creates an error for a caller. The caller reads the message as `detail`, so it must not contain a secret. */
export function problem(code: ProblemCode, message: string, retryAfterMs?: number): RollcallError {
  return new RollcallError(code, message, { retryAfterMs })
}

const UNKNOWN = "Internal error. Search the function's log for the X-Request-Id of this response."
// Part of the plain-text format. Deployed Erlang clients accept an error code only if the second word starts with `[`. Without it they would
// miss `bad_state` and `left`, and never recover from either.
const TEXT_MARKER = '[function]'

/**
 * Makes RFC 9457 problem details from any thrown value, or the line `CODE [function] DETAIL`. An error that is not meant for callers becomes
 * `internal`, without details.
 */
export function problemReply(error: unknown, isText = false): Reply {
  const isKnown = error instanceof RollcallError && Object.hasOwn(PROBLEMS, error.code)
  const known = isKnown ? error : problem('internal', UNKNOWN)
  const { code, message: detail } = known
  // A store's error is often brief, and a starting node waits only 5 s for its registration.
  const retryAfterMs = known.retryAfterMs ?? (code === 'store_unavailable' ? 1_000 : 5_000)
  const status = PROBLEMS[code as ProblemCode]
  const headers: Record<string, string> = {
    'Content-Type': 'application/problem+json',
    'Cache-Control': 'no-store',
  }
  if (status === 401) headers['WWW-Authenticate'] = 'Bearer realm="rollcall"'
  // RFC 9110, section 10.2.3: whole seconds. With 0 a client would retry at once.
  if (status === 503 || status === 429) headers['Retry-After'] = String(Math.max(1, Math.ceil(retryAfterMs / 1_000)))
  if (isText) return { status, headers: { ...headers, ...PLAIN }, body: lineOf(code, TEXT_MARKER, detail) }
  return { status, headers, body: JSON.stringify({ type: 'about:blank', title: TITLES[status], status, code, detail }) }
}
