import * as z from 'zod/mini'
import { name } from '../schema/fields.ts'
import { caFile, postgresUrl } from './base-url.ts'
import { heartbeat } from './gossip.ts'
import { readingsOf, urlOf } from './postgres-address.ts'

/** Options of the `postgres` source after parsing; `heartbeat` in ms. */
export type PostgresOptions = z.infer<typeof postgresOptionsSchema>

const wrongChannel = { error: 'expected 1 to 63 letters, digits and _, without a digit at the beginning' }

/** The schema of the `postgres` source's options. */
export const postgresOptionsSchema = z.strictObject({
  name,
  url: postgresUrl.check(
    z.refine((url) => mistakeIn(url) === undefined, { error: ({ input }) => mistakeIn(input as string) }),
  ),
  caFile,
  channel: z._default(z.string().check(z.regex(/^[A-Za-z_]\w{0,62}$/, wrongChannel)), 'cluster'),
  heartbeat,
})

/** Says what is expected instead of an address that cannot be read, or in more than one way; undefined if it can be read. */
export function mistakeIn(url: string): string | undefined {
  const { length } = readingsOf(url)
  if (length === 1) return undefined
  return length === 0
    ? 'expected an address like postgres://user:password@host:5432/database'
    : 'expected %40, %2F, %3F and %23 for each @, /, ? and # in the password, because it could end at more than one @'
}

/** One server of a database, as it is written in its address. */
export interface PostgresServer {
  /** `host:port`, or `host`. Empty if the address leaves it to PGHOST or names a Unix socket. */
  readonly host: string
  /** The address with this host alone. It has the password. */
  readonly url: string
  /** The same with TLS and any certificate, to be tried first as in libpq. Absent if the address says whether to use TLS. */
  readonly tlsUrl?: string
  /** Whether the connection uses TLS and verifies the certificate. */
  readonly isVerified: boolean
}

// These modes of libpq encrypt without a full check of the certificate. The client checks it in all of them, and warns that it will not for
// ever. So it gets the mode that means what it does.
const WEAK_MODE = /[?&]sslmode=(allow|prefer|require|verify-ca)\b/

/** Splits the address of a database into its servers, in the order of the hosts. With `caFile` the connection always uses TLS. */
export function serversOf({ url, caFile }: Pick<PostgresOptions, 'url' | 'caFile'>): PostgresServer[] {
  return readingsOf(url).flatMap((address) => {
    const { hosts, rest } = address
    const isAsWritten = caFile === undefined && (!WEAK_MODE.test(rest) || rest.includes('uselibpqcompat=true'))
    // The last one of two equal parameters counts.
    const tls = isAsWritten ? '' : `${rest.includes('?') ? '&' : '?'}sslmode=verify-full`
    const ca = caFile === undefined ? '' : `&sslrootcert=${encodeURIComponent(caFile)}`
    const isVerified = tls !== '' || rest.includes('sslmode=verify-full')
    const isOpen = tls === '' && !/[?&]ssl/.test(rest)
    return hosts.split(',').map((host) => {
      const url = `${urlOf(address, host)}${tls}${ca}`
      const tlsUrl = `${url}${rest.includes('?') ? '&' : '?'}sslmode=no-verify`
      return { host, url, isVerified, ...(isOpen && { tlsUrl }) }
    })
  })
}
