import * as z from 'zod/mini'
import { nodeNameSchema } from '../model/member-schema.ts'
import { isNodeName } from '../model/node-name.ts'
import { readName } from '../model/parse-name.ts'

/** The schema of a text that is not empty. */
export const text = z.string().check(z.minLength(1))
/** The name of a source in logs and plans. @default the kind of the source */
export const name = z.optional(text)
/** The part before the `@` in the node names that a source makes. A controller also takes a pattern with `*`. */
export const basename = z.optional(
  z.string().check(
    z.refine((given) => isNodeName(`${given.replaceAll('*', '_')}@host`), {
      error: 'expected the part of a name before its @, like app',
    }),
  ),
)
/**
 * A check for one text where a list is allowed too. The text has no comma or white space: in a variable, these separate the entries of a
 * list.
 */
export const alone = z.regex(/^[^\s,]*$/, { abort: true, error: 'expected one, or several as a list like [a, b]' })
/** The schema of a node name as people write it, see `readName`. */
export const node = z.pipe(
  z.transform((written) => readName(written) ?? written),
  nodeNameSchema,
)
