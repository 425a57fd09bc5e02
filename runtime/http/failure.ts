import { type ErrorCode, RollcallError } from '../../core/common/error.ts'
import { firstLine } from '../../core/common/excerpt.ts'
import { withoutSecrets } from '../../core/schema/redact.ts'
import type { Proxy, ProxyFetch } from './proxy.ts'

/** What was expected, and what to check if no server answers. */
export interface NoAnswerOptions {
  /** The beginning of the message: `[consul] expected an answer of https://consul:8501/v1`. */
  readonly expected: string
  /** @default 'check url, and that it can be reached from here' */
  readonly advice?: string | undefined
  /** What the message must not quote. `fetch` quotes a header that HTTP does not allow. @default [] */
  readonly secrets?: readonly string[]
}

interface TlsFailure {
  readonly code?: string
  readonly message: string
  /** Only set if the certificate is for another host. */
  readonly cert?: { readonly subjectaltname?: string }
}

const ADVICE = 'check url, and that it can be reached from here'

// The codes of Node for the server's certificate: https://nodejs.org/api/tls.html#x509-certificate-error-codes
const EXPIRED = 'CERT_HAS_EXPIRED'
const TOO_EARLY = 'CERT_NOT_YET_VALID'
const WRONG_HOST = /^(ERR_TLS_CERT_ALTNAME_INVALID|HOSTNAME_MISMATCH)$/
const UNTRUSTED = /^(UNABLE_TO_|CERT_|DEPTH_ZERO_|SELF_SIGNED_|INVALID_CA|INVALID_PURPOSE|PATH_LENGTH_)/
// The connection was accepted and then closed.
const CLOSED = /^(ECONNRESET|UND_ERR_SOCKET)$/
// The server answered the beginning of TLS with plain text.
const PLAIN = /^(ERR_SSL_WRONG_VERSION_NUMBER|ERR_SSL_PACKET_LENGTH_TOO_LONG)$/

/** The proxy that `fetch` uses for a URL. Undefined if it uses none, or does not say. Throws `config` if the proxy's URL is invalid. */
export function proxyOf(fetch: ProxyFetch, target: string): Proxy | undefined {
  return fetch.proxyFor?.(target)
}

/** The words that follow a server in a message about a request through this proxy. Empty without one. */
export function through(proxy: Proxy | undefined): string {
  return proxy ? ` through ${proxy.name}` : ''
}

/** Runs `read`, which interprets a response. Its error also names the proxy, which may have sent that response itself. `via` is from {@link through}. */
export function namingProxy<Result>(via: string, read: () => Result): Result {
  try {
    return read()
  } catch (error) {
    if (via !== '' && error instanceof RollcallError) error.message += ` (received${via})`
    throw error
  }
}

/**
 * Makes the error for a request that `fetch` could not complete: `tls_untrusted`, `tls_expired` or `tls_wrong_host` if the server's
 * certificate is the reason, else `unreachable`.
 */
export function noAnswer(cause: unknown, { expected, advice = ADVICE, secrets = [] }: NoAnswerOptions): RollcallError {
  // The error of fetch itself only says that it failed; its cause says why.
  const { code = '', message, cert } = ((cause as Error).cause ?? cause) as TlsFailure
  const fail = (kind: ErrorCode, got: string, next: string) =>
    new RollcallError(kind, `${expected}, got ${got}: ${next}`, { cause })
  if (code === EXPIRED) return fail('tls_expired', 'a certificate that has expired', 'renew it, or set the clock here')
  if (code === TOO_EARLY) return fail('tls_expired', 'a certificate that is not valid yet', 'check both clocks')
  if (WRONG_HOST.test(code)) {
    const names = firstLine(cert?.subjectaltname ?? '') || 'no host'
    return fail('tls_wrong_host', `a certificate for ${names}`, 'use a name that the certificate has')
  }
  if (UNTRUSTED.test(code)) {
    const got = `a certificate that is not trusted (${code})`
    return fail('tls_untrusted', got, 'set caFile to the certificate of the CA that signed it')
  }
  if (CLOSED.test(code))
    return fail('unreachable', code, `${advice}; a service mesh closes each connection if no server listens`)
  if (PLAIN.test(code)) return fail('unreachable', 'an answer without TLS', 'is it an http:// address?')
  return fail('unreachable', code || withoutSecrets(message, secrets), advice)
}
