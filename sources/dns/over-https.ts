// Without `node:`, a bundle for a browser gets the package of this name. dns-packet needs it there too.
import { Buffer } from 'buffer'
import { AnyCodeError, RollcallError } from '../../core/common/error.ts'
import { type DnsResult, type DnsQuestion, longest, nameOfServer, readResponse } from '../../core/sources/dns.ts'
import { readBody } from '../../runtime/http/body.ts'
import { retryAfter } from '../../runtime/http/request.ts'
import { basicCredentials } from '../../runtime/http/credentials.ts'
import { networkError, proxyOf, viaProxy } from '../../runtime/http/failure.ts'
import { decodeMessage, encodeQuestion, malformed, timeout } from './message.ts'
import type { SourceContext } from '../source.ts'

const MAX_RESPONSE_BYTES = 65_535
const DNS_MESSAGE = 'application/dns-message'
// The wait after a 429 without Retry-After: three default intervals. The error's code does not show the throttling.
const THROTTLED_MS = 15_000

/**
 * Sends one query over HTTPS (RFC 8484). The id is 0, so that caches can share responses. `server` may have a query, and credentials for
 * HTTP Basic authentication. No message shows them. Throws `dns_timeout` if `signal` aborts.
 */
export async function queryOverHttps(
  server: string,
  question: DnsQuestion,
  { fetch, signal, now }: Pick<SourceContext, 'fetch' | 'signal' | 'now'>,
): Promise<DnsResult> {
  const name = nameOfServer(server) + viaProxy(proxyOf(fetch, server))
  let url = server
  try {
    const request = requestTo(server)
    url = request.url
    // Do not follow a redirect, because it may lead from https to http. Workers do not support `redirect: 'error'`.
    const response = await fetch(url, {
      method: 'POST',
      headers: { 'content-type': DNS_MESSAGE, accept: DNS_MESSAGE, ...request.headers },
      body: new Uint8Array(encodeQuestion(question, 0)),
      redirect: 'manual',
      signal,
    })
    // Read the body even if the response is refused below: an unread body keeps its connection open.
    const bytes = await readBody(response.body, MAX_RESPONSE_BYTES)
    if (response.status !== 200) throw statusError(name, response, now())
    const type = response.headers.get('content-type') ?? 'no content type'
    if (!type.toLowerCase().startsWith(DNS_MESSAGE)) throw malformed(name, type)
    if (bytes === undefined) throw malformed(name, `more than ${MAX_RESPONSE_BYTES} bytes`)
    const result = readResponse(question, decodeMessage(Buffer.from(bytes.buffer), 0, name), name)
    return { ...result, holdsMs: cacheTimeOf(result, response.headers) }
  } catch (error) {
    if (error instanceof RollcallError) throw error
    if (signal.aborted) throw timeout(question, name)
    const { code, message } = networkError(error, { server: name, advice: 'Check server.' })
    // Deno's error quotes the whole URL.
    const shown = message.replaceAll(url, () => nameOfServer(server))
    throw new AnyCodeError(code === 'unreachable' ? 'dns_unreachable' : code, shown, { cause: error })
  }
}

/** Moves the credentials of a URL into a header, because `fetch` rejects a URL that has them. */
function requestTo(server: string): { url: string; headers: Record<string, string> } {
  const url = new URL(server)
  const credentials = basicCredentials(url)
  if (credentials === undefined) return { url: url.href, headers: {} }
  url.username = ''
  url.password = ''
  return { url: url.href, headers: { authorization: `Basic ${credentials}` } }
}

/**
 * Returns for how long a response may be repeated, in ms. An HTTP cache on the way, which adds `Age`, does so until `max-age`, even if all TTLs are
 * shorter.
 */
function cacheTimeOf({ holdsMs }: DnsResult, headers: Headers): number | undefined {
  if (!headers.has('age')) return holdsMs
  const maxAges = (headers.get('cache-control') ?? '').matchAll(/max-?age=(\d+)/gi)
  return longest([holdsMs, ...Array.from(maxAges, ([, seconds]) => 1_000 * Number(seconds))])
}

function statusError(server: string, { status, headers }: Response, now: number): RollcallError {
  const retryAfterMs = retryAfter(headers.get('retry-after'), now) ?? (status === 429 ? THROTTLED_MS : undefined)
  const part = [401, 403, 407].includes(status) ? 'token or password' : 'path'
  return new RollcallError('dns_http', `${server} returned HTTP ${status}. Check its ${part}.`, { retryAfterMs })
}
