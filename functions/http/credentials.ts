// Reads the token of a request. A proxy that signs requests, such as CloudFront in front of a Lambda URL, replaces the Authorization
// header, so the token may also come in `Rollcall-Token`.
import type { HonoRequest } from 'hono'

/** The second header for the token. */
export const TOKEN_HEADER = 'Rollcall-Token'

// RFC 6750, section 2.1. A token of 32 random bytes has 43 characters. The limit of 512 keeps hashing cheap.
const BEARER = /^Bearer +([A-Za-z0-9._~+/-]{1,512}=*)$/i
const ANY_BEARER = /^Bearer\b/i
const JWT = /^Bearer +eyJ[\w-]+\.[\w-]+\./i
// Only known names are repeated in a response: any other word could be a secret.
const SCHEME = /^(Basic|Digest|Negotiate|AWS4-[A-Z0-9-]{1,20}) /i

/** The credentials of a request, as the value of an `Authorization` header. `Rollcall-Token` takes precedence. */
export function credentialsOf(request: HonoRequest): string | undefined {
  const token = request.header('rollcall-token')
  return token ? `Bearer ${token.replace(/^Bearer +/i, '')}` : request.header('authorization')
}

/** The bearer token in credentials. */
export function tokenOf(credentials = ''): string | undefined {
  return BEARER.exec(credentials)?.[1]
}

/** Describes what was sent instead of a token, without its value. Undefined if the credentials have the form of a token. */
export function describeNonToken(credentials = ''): string | undefined {
  if (credentials === '') return 'no token'
  if (JWT.test(credentials)) return 'a JSON Web Token instead of a rollcall token'
  if (BEARER.test(credentials)) return undefined
  if (ANY_BEARER.test(credentials)) return 'a token that is empty, too long or has invalid characters'
  return `an Authorization header with ${SCHEME.exec(credentials)?.[1] ?? (credentials.includes(' ') ? 'an unknown scheme' : 'no scheme')}`
}

/**
 * The header of a 401 response to a request without a token. A client that did send one learns that a proxy has replaced it. A mistyped token
 * did arrive, and must not make the client send the next one in a header that access logs show.
 */
export function missingTokenHeader(request: HonoRequest): Record<string, string> {
  const credentials = credentialsOf(request) ?? ''
  return ANY_BEARER.test(credentials) && !JWT.test(credentials) ? {} : { [TOKEN_HEADER]: 'missing' }
}
