// The examples in the descriptions of the built-in sources. Tests that concern every source start from these, so a new source needs no entry there.
import { parse } from 'yaml'
import { SOURCES } from '../../cli/config/sources.ts'
import { exampleEnv } from './documents.ts'

/** The options in the example of a source, with its variables replaced. */
export function exampleOf(kind: string): Record<string, unknown> {
  return parse(SOURCES[kind].example.replaceAll(/\$\{(\w+)\}/g, (_reference, name) => exampleEnv[name]))
}

/** The kinds of source that query an HTTP API at their `url` option. The `url` of a database is a secret. */
export const HTTP_KINDS = Object.entries(SOURCES).flatMap(([kind, { shown }]) => (shown.includes('url') ? kind : []))

/** The example of a source, pointed at the server at `url`. Throws if the source has no such option. */
export function exampleAt(kind: string, url: string): Record<string, unknown> {
  if (!HTTP_KINDS.includes(kind)) throw new TypeError(`The ${kind} source has no HTTP URL. Give this test its options.`)
  return { ...exampleOf(kind), url }
}
