// Schemas of the options that many sources share.
import * as z from 'zod/mini'
import { nodeNameSchema } from '../model/member-schema.ts'
import { isNodeName } from '../model/node-name.ts'
import { readName } from '../model/parse-name.ts'
import { timeoutSchema } from './duration.ts'

/** The schema of a non-empty string. */
export const text = z.string().check(z.minLength(1))
/** The name of a source in logs and plans. @default the kind of the source */
export const name = z.optional(text)
/** How long a lookup may take, in ms after parsing. @default 5s */
export const timeout = z._default(timeoutSchema, 5_000)
/** The part before the `@` in the node names that a source builds. A controller also accepts `*` wildcards. */
export const basename = z.optional(
  z.string().check(
    z.refine((given) => isNodeName(`${given.replaceAll('*', '_')}@host`), {
      error: 'expected the part of a node name before the @, like app',
    }),
  ),
)
/** The message of {@link singleValue}. */
export const EXPECTED_SINGLE_VALUE = 'expected a single value, or a list like [a, b]'
/**
 * A check for a single string where a list is also allowed. It must have no comma or white space, because these separate the entries of a list
 * in a variable.
 */
export const singleValue = z.regex(/^[^\s,]*$/, { abort: true, error: EXPECTED_SINGLE_VALUE })
/** The schema of a node name as people write it, see `readName`. */
export const node = z.pipe(
  // The annotation is for editors. Any other value passes through, and the next schema refuses it.
  z.transform((raw: string) => readName(raw) ?? raw),
  nodeNameSchema,
)
