import * as z from 'zod/mini'
import { text } from '../schema/fields.ts'

// Messages show this address, so it must have no credentials. An @ after the first slash belongs to the path. In
// `https://me:7/x@host` it may also end a password, so messages leave out what is before it. A query would end up in the middle of the full URL.
const BASE_URL = /^https?:\/\/(\[[^\s\]]+\]|[^\s/?#@:[\]\\]+)(:\d+)?(\/[^\s?#]*)?$/

/** The schema of an HTTP address, as it is written. */
export const httpUrl = z
  .string()
  .check(z.regex(BASE_URL, { error: 'expected an http:// or https:// address without credentials or query' }))

/** The schema of an HTTP API's address. After parsing it has no slash at its end. */
export const baseUrl = z.pipe(
  httpUrl,
  z.transform((value) => value.replace(/\/+$/, '')),
)

/**
 * The schema of the address of a PostgreSQL database. It may have several hosts: `postgres://user:password@a:5432,b:5432/database`. Phoenix writes
 * `ecto://` and Rails `postgis://`. It has a password, so it is never shown.
 */
export const postgresUrl = z.string().check(
  z.regex(/^(postgres(ql)?|ecto|postgis):\/\/./, {
    error: 'expected an address like postgres://user:password@host:5432/database',
  }),
)

/** The schema of a PEM file with CA certificates. The server must have its certificate from one of them. @default the public CAs */
export const caFile = z.optional(text)

/** The check of a source that has `caFile` and its address under `key`: plain http:// has no certificate to verify. */
export function withTls<Key extends string>(key: Key) {
  return z.refine<Readonly<Partial<Record<Key, unknown>>> & { readonly caFile?: unknown }>(
    ({ caFile, [key]: url }) => caFile === undefined || !String(url).startsWith('http:'),
    { path: [key], error: 'expected an https:// address beside caFile' },
  )
}
