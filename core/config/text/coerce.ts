import * as z from 'zod/mini'
import { expectation, valueAt, variableOf } from '../../schema/errors.ts'
import { EXPECTED_SINGLE_VALUE } from '../../schema/fields.ts'
import { readNodeList } from '../../model/node-list.ts'
import { readList } from '../../model/parse-name.ts'

/** The options that list nodes or hosts, and so may have comments. In a command, `#` and `-` are arguments. */
export const NODE_LIST = /^(nodes|hosts|allow|match)$/

/**
 * Validates `given`, which is `raw` with its variables replaced. A string that came from `${NAME}` is coerced to the type that its option
 * expects: a number, a boolean, or a list in a form that `readList` accepts. So is a string from which invisible characters were removed,
 * because YAML read it as a string only because of them. A port may also be digits in quotes. Mutates `given`.
 */
export function parseTyped<Parsed>(
  schema: z.ZodMiniType<Parsed>,
  given: unknown,
  raw: unknown,
): z.core.util.SafeParseResult<Parsed> {
  for (;;) {
    const parsed = z.safeParse(schema, given, { error: expectation })
    if (parsed.success || !coerceTypes(given, parsed.error.issues, raw)) return parsed
  }
}

/** Coerces those strings wherever an issue asks for another type. Returns whether any was changed. */
function coerceTypes(given: unknown, issues: readonly z.core.$ZodIssue[], raw: unknown): boolean {
  const changes = issues.map((issue): boolean => {
    const { code, path } = issue
    if (code === 'invalid_union') {
      const inside = issue.errors.flat().map((each) => ({ ...each, path: [...path, ...each.path] }))
      return coerceTypes(given, inside, raw)
    }
    const expected = expectedType(issue)
    if (expected === undefined) return false
    const key = path.at(-1) ?? ''
    const parent = valueAt(given, path.slice(0, -1)) as Record<PropertyKey, unknown>
    const written = valueAt(raw, path)
    // A string that merely contains a variable is never split into a list: it may be a command with quotes.
    const isTyped = key === 'port' || (expected === 'array' ? variableOf(written) : parent[key] !== written)
    const typed = isTyped && typeof parent[key] === 'string' ? typedAs(expected, parent[key], key) : undefined
    if (typed !== undefined) parent[key] = typed
    return typed !== undefined
  })
  return changes.includes(true)
}

function expectedType(issue: z.core.$ZodIssue): string | undefined {
  if (issue.code === 'invalid_type') return issue.expected
  // Where a port may also be a template, zod reports only what is wrong with the template.
  if (issue.code === 'invalid_format' && issue.path.at(-1) === 'port') return 'number'
  // Where a string or a list is allowed, zod reports only what is wrong with the string.
  const acceptsList = issue.code === 'custom' ? issue.params?.['acceptsList'] : issue.message === EXPECTED_SINGLE_VALUE
  return acceptsList ? 'array' : undefined
}

function listOf(text: string, key: string): string[] {
  if (!NODE_LIST.test(key)) return readList(text)
  const entries = readNodeList(text)
  // A filter cannot be empty. If all of it is commented out, the text stays as one pattern that matches no node.
  return entries.length > 0 || key === 'nodes' ? entries : [text]
}

function typedAs(expected: string, text: string, key: PropertyKey): unknown {
  if (expected === 'array') return listOf(text, key as string)
  if (expected === 'boolean') return /^(true|false)$/i.test(text) ? /^t/i.test(text) : undefined
  return expected === 'number' && /^-?\d+(\.\d+)?$/.test(text) ? Number(text) : undefined
}
