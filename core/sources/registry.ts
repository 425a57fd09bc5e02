import * as z from 'zod/mini'
import { durationFrom } from '../schema/duration.ts'
import { ruleError } from '../schema/errors.ts'
import { name, text } from '../schema/fields.ts'
import { baseUrl, caFile, postgresUrl, withTls } from './base-url.ts'

/** Options of the `registry` source after parsing; `ttl` in ms. */
export type RegistryOptions = z.infer<typeof registryOptionsSchema>

/** The schema of the `registry` source's options. With this source, the nodes register themselves with the discovery function. */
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
    z.refine(
      ({ store, table }) => (store === 'dynamodb') === (table !== undefined),
      ruleError('table and store: dynamodb need each other. Set both, or neither.'),
    ),
    z.refine(
      ({ store, region, endpoint }) => store === 'dynamodb' || (region ?? endpoint) === undefined,
      ruleError('region and endpoint apply only to store: dynamodb'),
    ),
    z.refine(
      ({ store, url }) => (store === 'postgres') === (url !== undefined),
      ruleError('url and store: postgres need each other. Set both, or neither.'),
    ),
    z.refine(
      ({ store, caFile }) => store === 'dynamodb' || store === 'postgres' || caFile === undefined,
      ruleError('caFile applies only to store: dynamodb or postgres'),
    ),
    z.refine(
      ({ store = 'sqlite', file }) => store === 'sqlite' || file === undefined,
      ruleError('file applies only to store: sqlite'),
    ),
  )
