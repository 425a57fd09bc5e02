// The options of the `function` source, which queries a deployed discovery function. core/protocol/documents.ts has the
// schemas of its responses.
import * as z from 'zod/mini'
import { ownMetaSchema } from '../model/member-schema.ts'
import { durationFrom } from '../schema/duration.ts'
import { FROM_1S, needsHttps } from '../schema/editor-rules.ts'
import { ruleError } from '../schema/errors.ts'
import { name, text, timeout } from '../schema/fields.ts'
import { baseUrl, caFile, withTls } from './base-url.ts'
import type { SourceDescription } from './description.ts'

/** Options of the `function` source after parsing; `timeout` in ms. */
export type FunctionOptions = z.infer<typeof functionOptionsSchema>

const registrationSchema = z.strictObject({
  ttl: z.optional(durationFrom('1s')),
  meta: z.optional(ownMetaSchema),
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
    timeout,
  })
  .check(
    withTls('url'),
    z.refine(
      ({ token, tokenFile }) => token === undefined || tokenFile === undefined,
      ruleError('token and tokenFile are both set. Remove one of the two.'),
    ),
  )

/** Describes the `function` source for editors, the reference and the tests. */
export function describeFunction(): SourceDescription {
  return {
    summary: 'A deployed discovery function.',
    example: '{ url: https://discovery.example.com, token: "${ROLLCALL_TOKEN}" }',
    options: {
      url: "The discovery function's URL, without credentials or query.",
      topology: "The topology to request. Default: this topology's name.",
      token: 'The bearer token. Write "${ROLLCALL_TOKEN}".',
      tokenFile: 'A token file, instead of token. It is reread for each request, so a new token needs no restart.',
      register: "Register this node with the function's registry source. Not for a controller.",
      'register.ttl':
        "The lease TTL, capped at the registry's. Default: the registry's ttl. A duration of at least 1s.",
      'register.meta': 'Metadata about this node.',
    },
    common: ['token', 'register'],
    secrets: ['token'],
    shown: ['url', 'topology', 'tokenFile', 'register.ttl', 'register.meta'],
    rule: { ...needsHttps('url'), not: { required: ['token', 'tokenFile'] } },
    optionRules: {
      'register.ttl': FROM_1S,
      'register.meta': {
        propertyNames: { maxLength: 255 },
        additionalProperties: { type: 'string', maxLength: 1_024 },
      },
    },
  }
}
