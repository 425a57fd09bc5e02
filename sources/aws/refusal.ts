import { type ErrorCode, RollcallError } from '../../core/common/error.ts'
import { firstLine } from '../../core/common/excerpt.ts'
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

// Three default intervals. All calls of an account share one token bucket, which refills in a few seconds without calls.
const THROTTLED_MS = 15_000

// The names of errors in the AWS services. They have several names for the same error.
const CODES: readonly [code: ErrorCode, pattern: RegExp, advice: string][] = [
  ['throttled', /^ProvisionedThroughput/, 'give the table more capacity, or switch it to on-demand'],
  [
    'throttled',
    /^(RequestLimitExceeded|Throttl|RequestThrottled|TooManyRequests|SlowDown|EC2Throttled|PriorRequestNotComplete)/,
    'raise interval, or let one function ask for all agents',
  ],
  [
    'no_credentials',
    /^(CredentialsProviderError|TokenProviderError|ProviderError|MissingAuthenticationToken)/,
    'give this process a role (instance profile, task role, service account) or AWS_ACCESS_KEY_ID',
  ],
  [
    'credentials_refused',
    /^(AuthFailure|ExpiredToken|RequestExpired|InvalidClientTokenId|UnrecognizedClient|SignatureDoesNotMatch|InvalidSignature|RequestTimeTooSkewed)/,
    'check that they are of this account and not expired, and that the clock is right',
  ],
  [
    'forbidden',
    /^(UnauthorizedOperation|AccessDenied|OptInRequired)/,
    'its role needs ec2:DescribeInstances, servicediscovery:DiscoverInstances and DiscoverInstancesRevision, or dynamodb:Query, GetItem and PutItem',
  ],
  ['no_service', /^(ServiceNotFound|NamespaceNotFound)/, 'check namespace, service and region'],
]
const STATUS_ADVICE = 'this is an error at AWS; rollcall tries again'
const PROXY_ADVICE = "check the proxy's user and password"

/**
 * Makes an error with a stable code from what the SDK threw: `throttled` (with the time to wait), `no_credentials`, `credentials_refused`,
 * `forbidden` or `no_service`; `http_<status>` for another refusal, and `bad_answer` for an answer that the SDK could not read.
 */
export function explain(
  thrown: unknown,
  { part, via = '', expected, now }: { part: string; via?: string; expected: string; now: number },
): RollcallError {
  const error = (thrown ?? {}) as SdkError
  const status = error.$metadata?.httpStatusCode
  const name = error.name ?? ''
  const wantedMs = retryAfter(error.$response?.headers?.['retry-after'] ?? null, now)
  const [code, , advice] = CODES.find(([, pattern]) => pattern.test(name)) ?? []
  if (code !== undefined) {
    // Leave out the message of AWS: it may hold the time of the request, and the same failure must have the same text.
    const retryAfterMs = code === 'throttled' ? (wantedMs ?? THROTTLED_MS) : undefined
    return new RollcallError(code, `${expected}, got ${name}: ${advice}`, { cause: thrown, retryAfterMs })
  }
  const got = line(error)
  if (error.$fault !== undefined || (status !== undefined && status !== 200)) {
    const message = `${expected}, got ${[status, got].filter(Boolean).join(' ')}: ${status === 407 ? PROXY_ADVICE : STATUS_ADVICE}`
    return new RollcallError(`http_${status ?? 0}`, message, { cause: thrown, retryAfterMs: wantedMs })
  }
  const message = `[${part}] expected an answer${via} that can be read, got ${got}: is endpoint one of AWS?`
  return new RollcallError('bad_answer', message, { cause: thrown })
}

/** Returns the error's name and the first line of its message, shortened for a log. */
function line({ name = '', message = '' }: SdkError): string {
  return firstLine(name === '' || message.startsWith(name) ? message : `${name} ${message}`)
}
