import { configJsonSchema } from '../../cli/config/schema.ts'
import type { JsonSchema } from '../../core/schema/editor-rules.ts'

// The name of an entry that a user names. Each is one that many APIs give their secret there.
const NAMES: Readonly<Record<string, string>> = { form: 'client_secret', headers: 'X-Key', query: 'key' }

/** Lists the options of the config that take a string, by their paths. Of a list, it gives the second entry: a program comes first. */
export function textOptions(): (string | number)[][] {
  return textsIn(configJsonSchema(), [])
}

function textsIn(schema: unknown, path: (string | number)[]): (string | number)[][] {
  if (typeof schema !== 'object' || schema === null) return []
  const { type, pattern, properties = {}, additionalProperties, items, anyOf = [] } = schema as JsonSchema
  // A number, a choice or a list may be written as a variable, which is a string too.
  const isText = [type].flat().includes('string') && !pattern?.startsWith('^\\$\\{')
  return [
    ...(isText ? [path] : []),
    ...anyOf.flatMap((each) => textsIn(each, path)),
    ...Object.entries(properties).flatMap(([key, each]) => textsIn(each, [...path, key])),
    ...textsIn(additionalProperties, [...path, NAMES[path.at(-1) ?? ''] ?? 'any']),
    ...textsIn(items, [...path, 1]),
  ]
}
