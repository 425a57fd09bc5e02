import { RollcallError } from '../../core/common/error.ts'
import { readBody } from '../../runtime/http/body.ts'
import { proxyOf, viaProxy } from '../../runtime/http/failure.ts'
import type { SourceContext } from '../source.ts'
import { isTimedOut, withTimeout } from '../../runtime/with-timeout.ts'

/** AWS_EC2_METADATA_DISABLED, AWS_EC2_METADATA_SERVICE_ENDPOINT and its _MODE mean the same as for the AWS clients. */
export type MetadataEnvironment = Readonly<Record<string, string | undefined>>

/** Reads one path below /latest/meta-data/; undefined if it does not exist. */
export type Metadata = (path: string) => Promise<string | undefined>

// The service is local, and the AWS clients use the same timeout.
const TIMEOUT_MS = 1_000
// Instance tags have at most 256 characters.
const MAX_BYTES = 4_096
// A lookup reads only a few paths, and a short TTL makes a stolen token useless.
const TOKEN_TTL_S = '60'
const IPV4 = 'http://169.254.169.254'
const IPV6 = 'http://[fd00:ec2::254]'
const HOP_LIMIT =
  'Check that this is an EC2 instance. A container needs a metadata hop limit of 2 (HttpPutResponseHopLimit).'

/**
 * Opens the metadata service of the instance that this process runs on. It uses only IMDSv2, because version 1 answers any GET that
 * an attacker can make this machine send. Throws `no_metadata` if the service does not respond or is disabled.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instancedata-data-retrieval.html
 */
export async function openMetadata(env: MetadataEnvironment, context: SourceContext): Promise<Metadata> {
  if (env['AWS_EC2_METADATA_DISABLED']?.toLowerCase() === 'true') {
    throw noMetadata('AWS_EC2_METADATA_DISABLED is true')
  }
  const base = env['AWS_EC2_METADATA_SERVICE_ENDPOINT'] || (isIpv6(env) ? IPV6 : IPV4)
  const via = viaProxy(proxyOf(context.fetch, base))
  const fail = (reason: string, options?: { cause: unknown }) => noMetadata(`${reason}${via}`, options)
  const token = await fetchText('/latest/api/token', {
    method: 'PUT',
    headers: { 'x-aws-ec2-metadata-token-ttl-seconds': TOKEN_TTL_S },
  })
  if (token.status !== 200 || !/^[!-~]+$/.test(token.text)) throw fail(`HTTP ${token.status} for the token request`)

  return async (path) => {
    const headers = { 'x-aws-ec2-metadata-token': token.text }
    const { status, text } = await fetchText(`/latest/meta-data/${path}`, { headers })
    if (status === 404) return undefined
    if (status === 200) return text
    throw fail(`HTTP ${status} for GET ${path}`)
  }

  async function fetchText(path: string, request: RequestInit): Promise<{ status: number; text: string }> {
    return await withTimeout({ ms: TIMEOUT_MS, signal: context.signal }, async (signal) => {
      try {
        const response = await context.fetch(new URL(path, base), { ...request, redirect: 'manual', signal })
        const bytes = await readBody(response.body, MAX_BYTES)
        if (bytes !== undefined) return { status: response.status, text: new TextDecoder().decode(bytes) }
      } catch (cause) {
        if (context.signal.aborted && !isTimedOut(context.signal)) throw context.signal.reason
        const { code, name } = ((cause as Error).cause ?? cause) as { code?: string; name: string }
        throw fail(signal.aborted ? 'timed out' : (code ?? name), { cause })
      }
      throw fail(`more than ${MAX_BYTES} bytes`)
    })
  }
}

function isIpv6(env: MetadataEnvironment): boolean {
  return env['AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE']?.toLowerCase() === 'ipv6'
}

function noMetadata(reason: string, options: { cause?: unknown } = {}): RollcallError {
  const message = `Cannot read the instance metadata: ${reason}. ${HOP_LIMIT}`
  return new RollcallError('no_metadata', message, options)
}
