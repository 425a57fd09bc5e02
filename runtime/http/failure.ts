// Turns network and TLS failures into errors with stable codes, and names the proxy in them, because the proxy may be what failed.
import { describeError, type ErrorCode, RollcallError } from '../../core/common/error.ts'
import { firstLine, joinMessages } from '../../core/common/excerpt.ts'
import { withoutSecrets } from '../../core/schema/redact.ts'
import type { Proxy, ProxyFetch } from './proxy.ts'

/** Which server failed, and what to check if it cannot be reached. */
export interface NetworkErrorOptions {
  /** The server as the message names it: `https://consul:8501/v1`, or `PostgreSQL at db:5432`. */
  readonly server: string
  /** A whole sentence. @default 'Check url, and that the server is reachable.' */
  readonly advice?: string | undefined
  /** What the message must not quote. `fetch` quotes a header that HTTP does not allow. @default [] */
  readonly secrets?: readonly string[]
}

interface TlsFailure {
  readonly code?: string
  readonly message?: string
  /** Only set if the certificate is for another host. */
  readonly cert?: { readonly subjectaltname?: string }
}

const ADVICE = 'Check url, and that the server is reachable.'

// Node.js error codes for the server's certificate: https://nodejs.org/api/tls.html#x509-certificate-error-codes
const EXPIRED = 'CERT_HAS_EXPIRED'
const TOO_EARLY = 'CERT_NOT_YET_VALID'
const WRONG_HOST = /^(ERR_TLS_CERT_ALTNAME_INVALID|HOSTNAME_MISMATCH)$/
const UNTRUSTED = /^(UNABLE_TO_|CERT_|DEPTH_ZERO_|SELF_SIGNED_|INVALID_CA|INVALID_PURPOSE|PATH_LENGTH_)/
// The connection was accepted and then closed.
const CLOSED = /^(ECONNRESET|UND_ERR_SOCKET)$/
// The server responded to the TLS handshake in plain text.
const PLAIN = /^(ERR_SSL_WRONG_VERSION_NUMBER|ERR_SSL_PACKET_LENGTH_TOO_LONG)$/

/** The proxy that `fetch` uses for a URL. Undefined if it uses none, or does not say. Throws `config` if the proxy's URL is invalid. */
export function proxyOf(fetch: ProxyFetch, target: string): Proxy | undefined {
  return fetch.proxyFor?.(target)
}

/** Returns " through the proxy …", to follow the server in a message. Empty without a proxy. */
export function viaProxy(proxy: Proxy | undefined): string {
  return proxy ? ` through ${proxy.name}` : ''
}

/** Runs `read`, which parses a response. Its error also names the proxy (`via`, from {@link viaProxy}), which may have sent that response. */
export function withProxyInErrors<Result>(via: string, read: () => Result): Result {
  try {
    return read()
  } catch (error) {
    if (via !== '' && error instanceof RollcallError)
      error.message = joinMessages([error.message, `The response came${via}.`])
    throw error
  }
}

/**
 * Creates the error for a request that `fetch` could not complete: `tls_untrusted`, `tls_expired` or `tls_wrong_host` if the server's
 * certificate is the reason, else `unreachable`.
 */
export function networkError(
  cause: unknown,
  { server, advice = ADVICE, secrets = [] }: NetworkErrorOptions,
): RollcallError {
  // The error of fetch itself only says that it failed; its cause says why.
  const failure = (cause as Error | undefined)?.cause ?? cause
  // A program's own fetch may reject with anything.
  const { code = '', message = describeError(failure).message, cert } = (failure ?? {}) as TlsFailure
  const fail = (kind: ErrorCode, reason: string, next: string) =>
    new RollcallError(kind, `Cannot reach ${server} (${reason}). ${next}`, { cause })
  if (code === EXPIRED) return fail('tls_expired', 'certificate expired', 'Renew it, or correct the local clock.')
  if (code === TOO_EARLY) return fail('tls_expired', 'certificate not yet valid', 'Check both clocks.')
  if (WRONG_HOST.test(code)) {
    const names = firstLine(cert?.subjectaltname ?? '') || 'no host'
    return fail('tls_wrong_host', `certificate is for ${names}`, 'Use a host name that it lists.')
  }
  if (UNTRUSTED.test(code)) {
    return fail('tls_untrusted', `certificate not trusted: ${code}`, 'Set caFile to the CA that signed it.')
  }
  if (CLOSED.test(code))
    return fail('unreachable', code, `${advice} A service mesh closes connections if no server listens.`)
  if (PLAIN.test(code)) return fail('unreachable', 'response is not TLS', 'Check whether it needs http://.')
  return fail('unreachable', code || withoutSecrets(message, secrets), advice)
}
