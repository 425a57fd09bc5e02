// The options of the `function` source, which queries a deployed discovery function. core/api/documents.ts has the schemas of its responses.
import * as z from 'zod/mini'
import { memberSchema } from '../model/member-schema.ts'
import { durationFrom, timeoutSchema } from '../schema/duration.ts'
import { ruleError } from '../schema/errors.ts'
import { name, text } from '../schema/fields.ts'
import { baseUrl, caFile, withTls } from './base-url.ts'

/** Options of the `function` source after parsing; `timeout` in ms. */
export type FunctionOptions = z.infer<typeof functionOptionsSchema>

// A function reads at most 4 KB of a registration. The other fields take up to 1 KB.
const MAX_META_CHARACTERS = 3_000
const registrationSchema = z.strictObject({
  ttl: z.optional(durationFrom('1s')),
  meta: z.optional(
    z.record(z.string(), z.string(), { error: 'expected a map of strings' }).check(
      z.refine((meta) => memberSchema.shape.meta.safeParse(meta).success, {
        error: 'expected keys of at most 255 characters and values of at most 1024',
      }),
      z.refine((meta) => JSON.stringify(meta).length <= MAX_META_CHARACTERS, {
        error: `expected at most ${MAX_META_CHARACTERS} characters in total`,
      }),
    ),
  ),
})

/** The schema of the `function` source's options. */
export const functionOptionsSchema = z
  .strictObject({
    name,
    url: baseUrl,
    caFile,
    topology: z.optional(text),
    token: z.optional(text),
    tokenFile: z.optional(text),
    register: z._default(
      z.union([z.boolean(), registrationSchema], { error: 'expected true, false or { ttl, meta }' }),
      false,
    ),
    timeout: z._default(timeoutSchema, 5_000),
  })
  .check(
    withTls('url'),
    z.refine(
      ({ token, tokenFile }) => token === undefined || tokenFile === undefined,
      ruleError('token and tokenFile are both set. Remove one of the two.'),
    ),
  )
