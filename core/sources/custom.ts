// The names by which a config refers to a plugin. Only these forms make rollcall import code, so a misspelled source name stays an error.
import * as z from 'zod/mini'
import { name } from '../schema/fields.ts'

// Require a path: a bare `my-source.ts` may be a misspelled kind. Node.js decides which extensions it loads.
const PATH = /^(\.{1,2})?\/.+$/
// No segment starts with a dot, so `..` cannot lead from a permitted name to another package.
const PACKAGE = /^(@\w[\w.-]*\/|rollcall-)\w[\w.-]*(\/[\w-][\w.-]*)*$/
const PLUGIN = new RegExp(`${PATH.source}|${PACKAGE.source}`)

/** Whether a kind of source is a path to a file of the user, like `./my-source.ts`. The path is relative to the config. */
export function isSourcePath(kind: string): boolean {
  return PATH.test(kind)
}

/** Whether a kind of source is a plugin: a file, or an npm package named `@scope/…` or `rollcall-…`, with or without a subpath. */
export function isPlugin(kind: string): boolean {
  return PLUGIN.test(kind)
}

/** The schema of a source that is a plugin. The plugin validates its options itself, except for `name`. */
export const customSourceSchema = z
  .record(z.string().check(z.regex(PLUGIN)), z.nullable(z.looseObject({ name })))
  .check(z.refine((entry) => Object.keys(entry).length === 1))
