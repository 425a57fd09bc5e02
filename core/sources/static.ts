// The options of the two sources that need no lookup: `static` and `none`.
import * as z from 'zod/mini'
import { memberSchema, portNumber } from '../model/member-schema.ts'
import { name, node, text } from '../schema/fields.ts'

/** Options of the `static` source after parsing. */
export type StaticOptions = z.infer<typeof staticOptionsSchema>

const member = z.strictObject({
  ...memberSchema.shape,
  node,
  status: z._default(memberSchema.shape.status, 'up'),
  address: z.optional(z.strictObject({ host: text, port: portNumber })),
})

/** The schema of the `static` source's options. */
export const staticOptionsSchema = z.strictObject({ name, nodes: z.array(z.union([node, member])) })
/** The schema of the `none` source's options. */
export const noneOptionsSchema = z.nullable(z.strictObject({ name }))
