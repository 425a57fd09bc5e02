// The options of the two sources that need no lookup: `static` and `none`.
import * as z from 'zod/mini'
import { memberSchema, portNumber } from '../model/member-schema.ts'
import { NODE, PORT } from '../schema/editor-rules.ts'
import { name, node, text } from '../schema/fields.ts'
import type { SourceDescription } from './description.ts'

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

/** Describes the `static` source for editors, the reference and the tests. */
export function describeStatic(): SourceDescription {
  return {
    summary: 'A fixed list of nodes. Replaces libcluster Epmd and gen_cluster static.',
    example: '{ nodes: [app@10.0.0.5, app@10.0.0.6] }',
    options: {
      nodes: 'Node names like app@10.0.0.5, or maps with a node key.',
      'nodes.node': 'The node name.',
      'nodes.status': 'A leaving node is not dialled.',
      'nodes.id': 'An id that changes at each restart.',
      'nodes.address': "Where to dial, if not the name's host.",
      'nodes.address.host': 'The host.',
      'nodes.address.port': 'The port.',
      'nodes.meta': 'Metadata about the node.',
    },
    secrets: [],
    shown: ['nodes', 'nodes.node', 'nodes.id', 'nodes.address.host', 'nodes.address.port', 'nodes.meta'],
    optionRules: { nodes: NODE, 'nodes.node': NODE, 'nodes.address.port': PORT },
  }
}

/** The schema of the `none` source's options. */
export const noneOptionsSchema = z.nullable(z.strictObject({ name }))

/** Describes the `none` source for editors, the reference and the tests. */
export function describeNone(): SourceDescription {
  return {
    summary: 'No nodes, so that the same config works in development.',
    example: '{}',
    options: {},
    secrets: [],
    shown: [],
  }
}
