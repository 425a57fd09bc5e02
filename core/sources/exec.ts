// The options of the `exec` source, which runs a program that prints the nodes.
import * as z from 'zod/mini'
import { timeoutSchema } from '../schema/duration.ts'
import { name, text } from '../schema/fields.ts'

/** Options of the `exec` source after parsing; `timeout` in ms. */
export type ExecOptions = z.infer<typeof execOptionsSchema>

/** The schema of a program and its arguments. The `exec` distribution uses it too. */
export const command = z.array(text).check(z.minLength(1, { error: 'expected a program and its arguments' }))

/** The schema of the `exec` source's options. */
export const execOptionsSchema = z.strictObject({ name, command, timeout: z._default(timeoutSchema, 10_000) })
