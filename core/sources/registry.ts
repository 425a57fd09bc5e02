import * as z from 'zod/mini'
import { durationFrom } from '../schema/duration.ts'
import { FROM_1S, has, needsHttps, when, without } from '../schema/editor-rules.ts'
import { ruleError } from '../schema/errors.ts'
import { name, text } from '../schema/fields.ts'
import { baseUrl, caFile, postgresUrl, withTls } from './base-url.ts'
import type { SourceDescription } from './description.ts'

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

/** Describes the `registry` source for editors, the reference and the tests. */
export function describeRegistry(): SourceDescription {
  return {
    summary: 'The nodes that register with the discovery function. An agent registers through the function source.',
    example: '{ ttl: 30s }',
    options: {
      ttl: 'The lease TTL. Nodes renew every third of it. A duration of at least 1s.',
      store:
        'The lease store. sqlite needs Node.js, and durable-object needs Workers. Required, except in rollcall serve. Default: sqlite in rollcall serve, or memory if it cannot write its file.',
      file: 'The file for store: sqlite, relative to the config. Default: rollcall.db.',
      table:
        'The table for store: dynamodb, with partition key topology, sort key node (both strings), TTL attribute expires.',
      region: 'The region for store: dynamodb. Default: AWS_REGION.',
      url: 'The database URL for store: postgres, with one or more comma-separated hosts. Write "${DATABASE_URL}". The table rollcall_leases is created if missing.',
    },
    common: ['store', 'ttl', 'url'],
    secrets: ['url'],
    shown: ['ttl', 'file', 'table', 'region'],
    rule: {
      allOf: [
        needsHttps('endpoint'),
        when(has('store', 'dynamodb'), { ...without('file', 'url'), required: ['table'] }),
        when(has('store', 'postgres'), { ...without('file', 'table', 'region', 'endpoint'), required: ['url'] }),
        when(has('store', 'sqlite', true), without('table', 'region', 'endpoint', 'caFile', 'url')),
        when(has('store', 'memory'), without('file', 'table', 'region', 'endpoint', 'caFile', 'url')),
        when(has('store', 'durable-object'), without('file', 'table', 'region', 'endpoint', 'caFile', 'url')),
      ],
    },
    optionRules: { ttl: FROM_1S },
  }
}
