// The options of the `exec` source, which runs a program that prints the nodes.
import * as z from 'zod/mini'
import { timeoutSchema } from '../schema/duration.ts'
import { name, text } from '../schema/fields.ts'
import type { SourceDescription } from './description.ts'

/** Options of the `exec` source after parsing; `timeout` in ms. */
export type ExecOptions = z.infer<typeof execOptionsSchema>

/** The schema of a program and its arguments. The `exec` distribution uses it too. */
export const command = z.array(text).check(z.minLength(1, { error: 'expected a program and its arguments' }))

/** The schema of the `exec` source's options. */
export const execOptionsSchema = z.strictObject({ name, command, timeout: z._default(timeoutSchema, 10_000) })

/** Describes the `exec` source for editors, the reference and the tests. */
export function describeExec(): SourceDescription {
  return {
    summary: 'A program that prints node names, one per line, or members as JSON.',
    example: '{ command: [./list-nodes.sh, web], timeout: 10s }',
    options: {
      command: 'The program and its arguments.',
    },
    secrets: ['command'],
    shown: [],
  }
}
