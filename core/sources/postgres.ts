// The options of the `postgres` source, and the translation of a libpq URL and its `sslmode` into connection attempts for the `pg` client.
import * as z from 'zod/mini'
import { HEARTBEAT } from '../schema/editor-rules.ts'
import { name } from '../schema/fields.ts'
import { caFile, EXPECTED_POSTGRES_URL, postgresUrl } from './base-url.ts'
import type { SourceDescription } from './description.ts'
import { heartbeat } from './gossip.ts'
import { parametersOf, interpretationsOf, urlOf } from './postgres-address.ts'

/** Options of the `postgres` source after parsing; `heartbeat` in ms. */
export type PostgresOptions = z.infer<typeof postgresOptionsSchema>

const wrongChannel = { error: 'expected 1 to 63 letters, digits and _, not starting with a digit' }

/** The schema of the `postgres` source's options. */
export const postgresOptionsSchema = z.strictObject({
  name,
  url: postgresUrl.check(
    z.refine((url) => findUrlProblem(url) === undefined, { error: ({ input }) => findUrlProblem(input as string) }),
  ),
  caFile,
  channel: z._default(z.string().check(z.regex(/^[A-Za-z_]\w{0,62}$/, wrongChannel)), 'cluster'),
  heartbeat,
})

/** Describes the `postgres` source for editors, the reference and the tests. */
export function describePostgres(): SourceDescription {
  return {
    summary: 'The nodes that announce themselves with NOTIFY in a PostgreSQL database. Replaces libcluster_postgres.',
    example: '{ url: "${DATABASE_URL}", channel: shop }',
    options: {
      url: 'The database URL, postgres://user:password@host:5432/database, with one or more comma-separated hosts. Write "${DATABASE_URL}".',
      channel: 'The channel, unique per cluster: 1 to 63 letters, digits and _, not starting with a digit.',
      heartbeat: 'The heartbeat interval. A new node finds all others within this time. A duration of 100ms to 30s.',
    },
    common: ['channel'],
    secrets: ['url'],
    shown: ['channel', 'heartbeat'],
    optionRules: { heartbeat: HEARTBEAT },
  }
}

/** Returns an `expected …` phrase if a URL is invalid or ambiguous, or else undefined. */
export function findUrlProblem(url: string): string | undefined {
  const { length } = interpretationsOf(url)
  if (length === 1) return undefined
  return length === 0
    ? EXPECTED_POSTGRES_URL
    : 'expected a URL with an unambiguous password (write @, /, ? and # as %40, %2F, %3F and %23)'
}

/** One of the servers in a database URL. */
export interface PostgresServer {
  /** `host:port`, or `host`. Empty if the address leaves it to PGHOST or names a Unix socket. */
  readonly host: string
  /** The address with this host alone, to be tried first. It has the password. */
  readonly url: string
  /** The same with TLS off if `url` has it on, and the reverse. Present if the mode is `prefer` or `allow`, which accept both. */
  readonly fallbackUrl?: string
  /** Whether the connection uses TLS and verifies the certificate. */
  readonly isVerified: boolean
  /** The PEM files of the connection. Without `ca` it trusts the public CAs. */
  readonly files: {
    readonly ca?: string | undefined
    readonly cert?: string | undefined
    readonly key?: string | undefined
  }
  /** Whether it also trusts the CAs of the operating system: `sslrootcert=system`. */
  readonly trustsSystem: boolean
}

// The parameters that rollcall appends to an address. The last one of two equal parameters counts.
const PLAIN = 'sslmode=disable'
// With `uselibpqcompat=true` the client does not know this mode.
const ENCRYPTED = 'sslmode=no-verify&uselibpqcompat=false'
const VERIFIED = 'sslmode=verify-full'
// The client verifies the certificate in these modes, but warns that a later version will not.
const CHANGING_MODES = new Set(['allow', 'prefer', 'require', 'verify-ca'])

/**
 * Splits the address of a database into its servers, in the order of the hosts. `defaultMode` is the value of PGSSLMODE. With `caFile` the
 * connection always uses TLS. The modes are those of libpq, except that `require` and `verify-ca` verify like `verify-full`:
 * https://www.postgresql.org/docs/current/libpq-ssl.html
 */
export function serversOf(
  { url, caFile }: Pick<PostgresOptions, 'url' | 'caFile'>,
  defaultMode?: string,
): PostgresServer[] {
  return interpretationsOf(url).flatMap((address) => {
    const { hosts, rest } = address
    const parameters = parametersOf(address)
    const { sslmode, sslrootcert, sslcert, sslkey } = Object.fromEntries(parameters)
    const trustsSystem = caFile === undefined && sslrootcert === 'system'
    const ca = caFile ?? (trustsSystem ? '' : undefined)
    const [first, second] =
      ca === undefined ? attemptsOf(parameters, defaultMode) : [`${VERIFIED}&sslrootcert=${encodeURIComponent(ca)}`]
    const isVerified = first?.startsWith(VERIFIED) ?? sslmode === 'verify-full'
    const files = { ca: (ca ?? sslrootcert) || undefined, cert: sslcert || undefined, key: sslkey || undefined }
    return hosts.split(',').map((host) => {
      const own = urlOf(address, host)
      const adding = (more: string) => `${own}${rest.includes('?') ? '&' : '?'}${more}`
      const urls = { url: first ? adding(first) : own, ...(second && { fallbackUrl: adding(second) }) }
      return { host, ...urls, isVerified, files, trustsSystem }
    })
  })
}

/** The parameters to append for each attempt to connect. Empty if the client does the right thing with the address as it is. */
function attemptsOf(parameters: readonly [string, string][], defaultMode: string | undefined): string[] {
  const { ssl, sslmode, sslrootcert, sslcert, sslkey, sslnegotiation, uselibpqcompat } = Object.fromEntries(parameters)
  const isUnspecified = !(ssl || sslrootcert || sslcert || sslkey) && sslnegotiation !== 'direct'
  const mode = sslmode || (isUnspecified ? defaultMode || 'prefer' : undefined)
  // A user who names a CA wants it verified, and an attempt without TLS would bypass that.
  if (mode === 'prefer' && !sslrootcert) return [ENCRYPTED, PLAIN]
  if (mode === 'allow' && !sslrootcert) return [PLAIN, ENCRYPTED]
  const isChanging = parameters.some(([name, value]) => name === 'sslmode' && CHANGING_MODES.has(value))
  if (isChanging && uselibpqcompat !== 'true') return [VERIFIED]
  // The client takes any other word under `ssl` for its TLS options, and then throws outside of any promise. Ecto writes `ssl=false`.
  if (!ssl || /^(true|1|0|no-verify)$/.test(ssl) || sslmode || sslrootcert || sslcert || sslkey) return []
  return [ssl === 'false' ? PLAIN : VERIFIED]
}
