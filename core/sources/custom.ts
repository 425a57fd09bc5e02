import * as z from 'zod/mini'
import { name } from '../schema/fields.ts'

// Require a path: a bare `my-source.ts` may be a misspelt kind.
const PATH = /^(\.{1,2})?\/.*\.(ts|js|mjs)$/

/** Whether a kind of source is a path to a file of the user, like `./my-source.ts`. The path is relative to the config. */
export function isSourcePath(kind: string): boolean {
  return PATH.test(kind)
}

/** The schema of a source that is a file. The file validates its options itself, except for `name`. */
export const customSourceSchema = z
  .record(z.string().check(z.regex(PATH)), z.nullable(z.looseObject({ name })), {
    error: 'expected a kind of source and its options',
  })
  .check(z.refine((entry) => Object.keys(entry).length === 1))
