// What the AWS sources and the DynamoDB store share. The AWS SDK finds the credentials and signs the requests, but rollcall sends them with its own
// `fetch`, so that they get the same proxy rules, timeouts and size limits as all other requests.
import { RollcallError } from '../../core/common/error.ts'
import { excerpt, factOf } from '../../core/common/excerpt.ts'
import { type AwsOptions, isRegion } from '../../core/sources/aws.ts'
import { readBody } from '../../runtime/http/body.ts'
import { networkError, proxyOf, viaProxy } from '../../runtime/http/failure.ts'
import type { SourceContext } from '../source.ts'
import { isTimedOut, untilAborted, withTimeout } from '../../runtime/with-timeout.ts'
import { type MetadataEnvironment, openMetadata } from './metadata.ts'
import { explainAwsError } from './errors.ts'

/** The settings of an SDK client. */
export interface AwsConfig {
  readonly region: string
  readonly endpoint?: string
  /** The SDK puts `data-` before some host names. A custom endpoint has no such host. */
  readonly disableHostPrefix: boolean
  /** Otherwise the SDK reads the credentials file once per process, and remembers even that it was missing. */
  readonly ignoreCache: boolean
  readonly maxAttempts: number
  readonly systemClockOffset: number
  readonly requestHandler: RequestHandler
}

/** The part of an SDK client that is used here. It is the same for every service. */
interface AwsClient {
  readonly config: { readonly systemClockOffset: number }
}

/** How to load and name the client of one AWS service. */
export interface AwsServiceOptions<Client> {
  /** The service in the name of the variable that sets its endpoint: `AWS_ENDPOINT_URL_<variable>`. */
  readonly variable: string
  /** Loads the package and makes a client. */
  readonly open: (config: AwsConfig) => Promise<Client>
  readonly env: Readonly<Record<string, string | undefined>>
  /** How long to wait after throttling if AWS does not say, in ms. @default 15000 */
  readonly throttledMs?: number
}

/** One call of the service. */
export interface AwsCall<Client, Output> {
  /** The name of the operation in the AWS API. */
  readonly operation: string
  /** `via` names the proxy of the last request, for the errors of the caller. */
  readonly send: (client: Client, options: { abortSignal: AbortSignal }, via: () => string) => Promise<Output>
}

/** Makes one call, within the deadline of the context's signal. */
export type AwsService<Client> = <Output>(
  call: AwsCall<Client, Output>,
  options: AwsOptions,
  context: SourceContext,
) => Promise<Output>

interface SdkRequest {
  readonly method: string
  readonly protocol: string
  readonly hostname: string
  readonly port?: number
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string | Uint8Array<ArrayBuffer>
}

interface RequestHandler {
  handle(request: SdkRequest, options?: { abortSignal?: unknown }): Promise<{ response: object }>
}

// A page of 500 instances with tags, disks and network interfaces is some 5 MB.
const MAX_BYTES = 32 * 1024 * 1024
const REACHABLE = 'Check that AWS is reachable from here.'

/**
 * Makes calls to one AWS service with the AWS SDK, which looks for credentials in the usual places: environment, web identity,
 * container, instance, files. The client is loaded at the first call. It is made again after AWS refuses its
 * credentials or a permission, because the keys may have been rotated, or the role replaced.
 * Rejects with the codes of `explainAwsError`, `no_package` and `no_region`.
 */
export function createAwsService<Client extends AwsClient>(given: AwsServiceOptions<Client>): AwsService<Client> {
  const { env, open, throttledMs } = given
  let client: Client | undefined
  let [region, clockOffset]: [string | undefined, number] = [undefined, 0]
  // Names the proxy of the last request. Only the SDK knows the URLs of a call.
  let via = ''

  return async ({ operation, send }, options, context) => {
    const { signal } = context
    via = ''
    try {
      signal.throwIfAborted()
      region ??= await regionOf(options, env, context)
      client ??= await createClient(region, options, context)
      // The SDK ignores the signal while it looks for credentials.
      return await untilAborted(
        send(client, { abortSignal: signal }, () => via),
        signal,
      )
    } catch (cause) {
      if (cause instanceof RollcallError) throw cause
      if (signal.aborted) throw abortError(signal, `${describeCall(operation)} timed out after ${options.timeout} ms.`)
      const error = explainAwsError(cause, { call: describeCall(operation), now: context.now(), throttledMs })
      if (error.code === 'credentials_refused' || error.code === 'forbidden') {
        // Keep the clock skew that the client learned from the error response.
        clockOffset = client?.config.systemClockOffset ?? 0
        client = undefined
      }
      throw error
    }
  }

  function describeCall(operation: string): string {
    return `${operation}${region === undefined ? '' : ` in ${region}`}${via}`
  }

  async function createClient(
    region: string,
    { endpoint, timeout }: AwsOptions,
    { fetch }: SourceContext,
  ): Promise<Client> {
    const customEndpoint = endpoint || env[`AWS_ENDPOINT_URL_${given.variable}`] || env['AWS_ENDPOINT_URL']
    return await open({
      region,
      ...(endpoint !== undefined && { endpoint }),
      disableHostPrefix: Boolean(customEndpoint),
      ignoreCache: true,
      // The next lookup is the retry. Retries would triple the calls while AWS throttles them.
      maxAttempts: 1,
      systemClockOffset: clockOffset,
      requestHandler: createRequestHandler({ fetch, timeoutMs: timeout, onRequest: (proxy) => void (via = proxy) }),
    })
  }
}

async function regionOf({ region }: AwsOptions, env: MetadataEnvironment, context: SourceContext): Promise<string> {
  const configured = region || env['AWS_REGION'] || env['AWS_DEFAULT_REGION']
  const found = configured || (await ownRegion(env, context))
  if (isRegion(found)) return found
  throw new RollcallError('no_region', `Invalid AWS region ${excerpt(found)}. Correct region or AWS_REGION.`)
}

async function ownRegion(env: MetadataEnvironment, context: SourceContext): Promise<string> {
  try {
    const metadata = await openMetadata(env, context)
    return (await metadata('placement/region')) ?? ''
  } catch (cause) {
    if (!(cause instanceof RollcallError)) throw cause
    const message = `No AWS region is set. ${factOf(cause.message)}. Set region or AWS_REGION.`
    throw new RollcallError('no_region', message, { cause })
  }
}

interface HandlerOptions {
  readonly fetch: SourceContext['fetch']
  /** How long one response may take, in ms. The SDK gives no signal to its requests for credentials. */
  readonly timeoutMs: number
  /** Called for each request with the result of {@link viaProxy}. */
  readonly onRequest: (via: string) => void
}

/** Sends the signed requests of the SDK with `fetch`, and limits the size of the responses. The SDK's own handlers have no limit. */
function createRequestHandler({ fetch, timeoutMs, onRequest }: HandlerOptions): RequestHandler {
  async function sendRequest(request: SdkRequest, signal: AbortSignal): Promise<{ response: object }> {
    const { method, protocol, hostname, port, path, headers, body } = request
    const target = `${protocol}//${hostname}${port === undefined ? '' : `:${port}`}`
    const via = viaProxy(proxyOf(fetch, target))
    onRequest(via)
    // fetch sets these two headers itself, and on some hosts it refuses them.
    const { host: _host, 'content-length': _length, ...rest } = headers
    try {
      const init: RequestInit = { method, headers: rest, body: body ?? null, redirect: 'manual', signal }
      const response = await fetch(`${target}${path}`, init).catch((cause: unknown) => {
        if (signal.aborted || !isConnectionClosed(cause)) throw cause
        return fetch(`${target}${path}`, init)
      })
      const bytes = await readBody(response.body, MAX_BYTES)
      if (bytes !== undefined) {
        const result = { statusCode: response.status, headers: Object.fromEntries(response.headers), body: bytes }
        return { response: result }
      }
    } catch (cause) {
      if (cause instanceof RollcallError) throw cause
      const server = `${target}${via}`
      if (!signal.aborted) throw networkError(cause, { server, advice: REACHABLE })
      if (!isTimedOut(signal)) throw cause
      throw new RollcallError('timeout', `No response from ${server} within ${timeoutMs} ms. ${REACHABLE}`, { cause })
    }
    throw new RollcallError('bad_answer', `The response from ${target}${via} exceeds ${MAX_BYTES} bytes.`)
  }

  return {
    handle: (request, { abortSignal } = {}) => {
      const limit = { ms: timeoutMs, signal: abortSignal as AbortSignal | undefined }
      return withTimeout(limit, (signal) => sendRequest(request, signal))
    },
  }
}

/**
 * Whether the server had closed the connection. Lambda freezes the process between invocations, and its idle connections end meanwhile.
 * Every request is safe to resend, because all of rollcall's writes are conditional.
 */
function isConnectionClosed(error: unknown): boolean {
  const { code = '' } = ((error as Error).cause ?? error) as { code?: string }
  return /^(ECONNRESET|EPIPE|UND_ERR_SOCKET)$/.test(code)
}

function abortError(signal: AbortSignal, timedOut: string): unknown {
  const { reason: cause } = signal
  if (!isTimedOut(signal)) return cause
  return new RollcallError('timeout', `${timedOut} ${REACHABLE}`, { cause })
}
