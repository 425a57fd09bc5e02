import * as z from 'zod/mini'
import { text } from '../schema/fields.ts'

// Messages show this URL, so it must have no credentials. An @ after the first slash belongs to the path. In `https://me:7/x@host` it may also
// end a password, so messages hide what precedes it. A query would end up in the middle of the full URL.
// A scheme has no letter case, and the editors' copy of this pattern cannot have a flag.
const BASE_URL = /^[Hh][Tt][Tt][Pp][Ss]?:\/\/(\[[^\s\]]+\]|[^\s/?#@:[\]\\]+)(:\d+)?(\/[^\s?#]*)?$/

/** The schema of an HTTP URL, which is kept as written, but with its scheme in lower case. */
export const httpUrl = z.string().check(
  z.regex(BASE_URL, { error: 'expected an http:// or https:// URL without credentials or query' }),
  z.overwrite((url) => url.replace(/^\w+:/, (scheme) => scheme.toLowerCase())),
)

/** The schema of an HTTP API's base URL. Parsing removes trailing slashes. */
export const baseUrl = z.pipe(
  httpUrl,
  z.transform((value) => value.replace(/\/+$/, '')),
)

/** The error for a string that is not a PostgreSQL URL. */
export const EXPECTED_POSTGRES_URL = 'expected a URL like postgres://user:password@host:5432/database'

/**
 * The schema of a PostgreSQL URL. It may have several hosts: `postgres://user:password@a:5432,b:5432/database`. Phoenix writes
 * `ecto://` and Rails `postgis://`. It has a password, so it is never shown.
 */
export const postgresUrl = z
  .string()
  .check(z.regex(/^(postgres(ql)?|ecto|postgis):\/\/./, { error: EXPECTED_POSTGRES_URL }))

/** The schema of a PEM file with the CA certificates that are trusted for the server. @default the public CAs */
export const caFile = z.optional(text)

/** Requires https:// in the option `key` if `caFile` is set: plain http:// has no certificate to verify. */
export function withTls<Key extends string>(key: Key) {
  return z.refine<Readonly<Partial<Record<Key, unknown>>> & { readonly caFile?: unknown }>(
    ({ caFile, [key]: url }) => caFile === undefined || !String(url).startsWith('http:'),
    withoutTls(key),
  )
}

/** The error for a URL in the option `key` that has no certificate to verify, although `caFile` is set. */
export function withoutTls(key: string) {
  return { path: [key], error: 'expected an https:// URL because caFile is set' }
}
