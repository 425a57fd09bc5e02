import * as z from 'zod/mini'
import { durationFrom } from '../schema/duration.ts'
import { name, text } from '../schema/fields.ts'
import { baseUrl, caFile, postgresUrl, withTls } from './base-url.ts'

/** Options of the `registry` source after parsing; `ttl` in ms. */
export type RegistryOptions = z.infer<typeof registryOptionsSchema>

/** The schema of the `registry` source's options. With this source, the nodes register themselves at the function. */
export const registryOptionsSchema = z
  .strictObject({
    name,
    ttl: z._default(durationFrom('1s'), 30_000),
    store: z.optional(z.enum(['memory', 'sqlite', 'durable-object', 'dynamodb', 'postgres'])),
    file: z.optional(text),
    table: z.optional(text),
    region: z.optional(text),
    endpoint: z.optional(baseUrl),
    url: z.optional(postgresUrl),
    caFile,
  })
  .check(
    withTls('endpoint'),
    z.refine(({ store, table }) => (store === 'dynamodb') === (table !== undefined), {
      error: 'expected table beside store: dynamodb, and only there',
    }),
    z.refine(({ store, region, endpoint }) => store === 'dynamodb' || (region ?? endpoint) === undefined, {
      error: 'expected region and endpoint only beside store: dynamodb',
    }),
    z.refine(({ store, url }) => (store === 'postgres') === (url !== undefined), {
      error: 'expected url beside store: postgres, and only there',
    }),
    z.refine(({ store, caFile }) => store === 'dynamodb' || store === 'postgres' || caFile === undefined, {
      error: 'expected caFile only beside store: dynamodb or postgres',
    }),
    z.refine(({ store = 'sqlite', file }) => store === 'sqlite' || file === undefined, {
      error: 'expected file only beside store: sqlite',
    }),
  )
