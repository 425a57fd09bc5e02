import * as z from 'zod/mini'
import { NOTICE_KINDS } from './notice.ts'
import { isNodeName } from './node-name.ts'

const short = z.string().check(z.maxLength(255))

const A_NODE_NAME = 'expected a node name like app@10.0.0.1 (one @, ASCII, at most 255 bytes, a unicast host)'

/** The schema of a node name, see `isNodeName`. */
export const nodeNameSchema = z.string().check(z.refine(isNodeName, { error: A_NODE_NAME }))

/** The schema of a port number, 1 to 65535. */
export const portNumber = z.int().check(z.minimum(1), z.maximum(65535))

/** The schema of a member in an untrusted list. */
export const memberSchema = z.object({
  node: nodeNameSchema,
  status: z.enum(['up', 'leaving']),
  id: z.optional(short),
  address: z.optional(z.object({ host: short, port: portNumber })),
  meta: z.optional(z.record(short, z.string().check(z.maxLength(1024)))),
})

// The other fields take up to 1 KB of `MAX_REGISTRATION_BYTES`.
const MAX_META_CHARACTERS = 3_000

/** The schema of the metadata that a node registers about itself. */
export const ownMetaSchema = z.record(z.string(), z.string(), { error: 'expected a map of strings' }).check(
  z.refine((meta) => memberSchema.shape.meta.safeParse(meta).success, {
    error: 'expected keys of at most 255 characters and values of at most 1024',
  }),
  z.refine((meta) => JSON.stringify(meta).length <= MAX_META_CHARACTERS, {
    error: `expected at most ${MAX_META_CHARACTERS} characters in total`,
  }),
)

/** The schemas of `reason`, `code` and `notices`: what a response reports besides its members. */
export const remarksShape = {
  reason: z.optional(z.string()),
  code: z.optional(z.string()),
  notices: z.optional(
    z.array(z.object({ kind: z.enum(NOTICE_KINDS), code: z.optional(z.string()), message: z.string() })),
  ),
}
