import { type ErrorCode, RollcallError } from '../../core/common/error.ts'
import { firstLine, joinMessages } from '../../core/common/excerpt.ts'
import { retryAfter } from '../../runtime/http/request.ts'

/** The fields of an SDK error that are used: https://docs.aws.amazon.com/AWSEC2/latest/APIReference/errors-overview.html */
interface SdkError {
  readonly name?: string
  readonly message?: string
  /** Only set if the service refused the call. */
  readonly $fault?: string
  readonly $metadata?: { readonly httpStatusCode?: number }
  readonly $response?: { readonly headers?: Readonly<Record<string, string>> }
}

interface FailedCall {
  /** Names the call in the message: `DescribeInstances in eu-west-1`. */
  readonly call: string
  readonly now: number
  readonly throttledMs?: number | undefined
}

// Three default intervals. All calls of an account share one token bucket, which refills in a few seconds without calls.
const THROTTLED_MS = 15_000

// AWS services use several names for the same error.
const CODES: readonly [code: ErrorCode, pattern: RegExp, advice: string][] = [
  ['throttled', /^ProvisionedThroughput/, "Raise the table's capacity, or switch it to on-demand."],
  [
    'throttled',
    /^(RequestLimitExceeded|Throttl|RequestThrottled|TooManyRequests|SlowDown|EC2Throttled|PriorRequestNotComplete)/,
    'Raise interval, or let one discovery function query AWS for all agents.',
  ],
  [
    'no_credentials',
    /^(CredentialsProviderError|TokenProviderError|ProviderError|MissingAuthenticationToken)/,
    'Give this process an IAM role (instance profile, task role or service account), or set AWS_ACCESS_KEY_ID.',
  ],
  [
    'credentials_refused',
    /^(AuthFailure|ExpiredToken|RequestExpired|InvalidClientTokenId|UnrecognizedClient|SignatureDoesNotMatch|InvalidSignature|RequestTimeTooSkewed)/,
    'Check that the credentials belong to this account and have not expired, and that the clock is correct.',
  ],
  [
    'forbidden',
    /^(UnauthorizedOperation|AccessDenied|OptInRequired)/,
    'The IAM role needs ec2:DescribeInstances, servicediscovery:DiscoverInstances and DiscoverInstancesRevision, or dynamodb:Query, GetItem, PutItem and DeleteItem.',
  ],
  ['no_service', /^(ServiceNotFound|NamespaceNotFound)/, 'Check namespace, service and region.'],
]

/**
 * Creates an error with a stable code from what the SDK threw: `throttled` (with the time to wait), `no_credentials`, `credentials_refused`,
 * `forbidden` or `no_service`; `http_<status>` for another error status, and `bad_answer` for a response that the SDK could not parse.
 */
export function explainAwsError(thrown: unknown, { call, now, throttledMs = THROTTLED_MS }: FailedCall): RollcallError {
  const error = (thrown ?? {}) as SdkError
  const status = error.$metadata?.httpStatusCode
  const name = error.name ?? ''
  const wantedMs = retryAfter(error.$response?.headers?.['retry-after'] ?? null, now)
  const [code, , advice] = CODES.find(([, pattern]) => pattern.test(name)) ?? []
  if (code !== undefined) {
    // Omit AWS's message: it may contain the time of the request, and the same failure must have the same text.
    const retryAfterMs = code === 'throttled' ? (wantedMs ?? throttledMs) : undefined
    return new RollcallError(code, `${call} failed (${name}). ${advice}`, { cause: thrown, retryAfterMs })
  }
  const got = line(error)
  if (error.$fault !== undefined || (status !== undefined && status !== 200)) {
    const problem = `${call} failed: ${[status && `HTTP ${status}`, got].filter(Boolean).join(' ')}`
    const message = joinMessages([problem, adviceFor(status)])
    return new RollcallError(`http_${status ?? 0}`, message, { cause: thrown, retryAfterMs: wantedMs })
  }
  const message = `Cannot parse the response to ${call} (${got}). Check that endpoint is an AWS API.`
  return new RollcallError('bad_answer', message, { cause: thrown })
}

/** The advice for an error that has no code of its own. */
function adviceFor(status = 500): string {
  if (status === 407) return "Check the proxy's user and password."
  if (status === 429) return 'Raise interval.'
  if (status >= 500 || status === 408) return 'This is an error at AWS, and rollcall will retry.'
  return "The request was refused. Check the source's options, its region and endpoint, and the IAM policy."
}

/** Returns the error's name and the first line of its message, shortened for a log. */
function line({ name = '', message = '' }: SdkError): string {
  return firstLine(name === '' || message.startsWith(name) ? message : `${name} ${message}`)
}
