// Turns zod's issues into config errors of the form `file: path: lower-case problem. What to do.` This directory holds what all config schemas
// share: common fields, durations, error wording and the redaction of secrets.
//
// A schema's own message is the first half of a comparison (`expected a list`), and {@link explainIssues} appends the value (`, got 5`). A rule
// that does not compare values supplies its whole message with {@link ruleError}. Values are taken from the raw config, where each `${NAME}` is
// still in place, and the values of secret options are never shown. Neither is text that a typo may have made of one: YAML reads `{ cookie:abc }` as
// a key without a value, and `{ cookie: a,bc }` as a short cookie and such a key.
import type * as z from 'zod/mini'
import { RollcallError } from '../common/error.ts'
import { excerpt, quoteName } from '../common/excerpt.ts'
import { nearest } from './did-you-mean.ts'
import { type ConfigPath, isUserKey, withoutNames } from './option-path.ts'

export type { ConfigPath }

const KINDS: Record<string, string> = {
  string: 'a string',
  number: 'a number',
  int: 'an integer',
  boolean: 'true or false',
  object: 'a map',
  record: 'a map',
  array: 'a list',
}
// The unit of a maximum length.
const COUNTED: Record<string, string> = { string: ' characters', array: ' entries' }
// Messages never show the values of these keys: more people can read logs than the config. A program's arguments may contain a password.
const SECRET = /cookie|token|secret|passw|pwd|authoriz|api.?key|headers|^exec$/i
// The name of an option that may hold a secret, a separator, and the rest of the text.
const JOINED = new RegExp(`((?:${SECRET.source}|url|key|command)[\\w-]{0,40}[^\\w./@-]).+`, 'is')
// A database URL contains a password.
const DATABASE = /^(postgres|registry)$/
const ADDRESS = /url$|server$|endpoint/
// A URL with credentials. They may contain any characters, and the host may be cut off: `https://me:half-of-a-password`.
const CREDENTIALS = /@|:(?!\/|\d+\b)/

/** The kind of a validation error, in zod's terms. It contains no part of the value. */
export interface ConfigIssue {
  readonly code: z.core.$ZodIssue['code']
  /** The type that the option takes, if the value has another one. */
  readonly expected?: string | undefined
}

/** The fields of an error about one option of a config. The paths are not enumerable: a key may contain a secret, and Lambda logs an error's fields. */
export interface OptionErrorFields {
  readonly path: ConfigPath
  /** The path that the message names. */
  readonly shownPath: ConfigPath
  /** The message without the file and the path. */
  readonly sentence: string
  /** The schema's issue. Absent if a check outside the schema found the error. */
  readonly issue?: ConfigIssue | undefined
}

/** The `params` of an issue that supplies its whole message, to which no `got …` is appended. */
export interface IssueParams {
  /** Receives the raw value, with each `${NAME}` in place. */
  readonly explain?: (raw: unknown) => string
}

/** The options of `z.refine` for a rule that supplies its whole message. `path` is relative to the checked value. */
export function ruleError(message: string, ...path: string[]) {
  return { path, error: message, params: { explain: () => message } satisfies IssueParams }
}

/** Like {@link ruleError}, for a missing option. It is reported also if another option of the map is invalid. */
export function missingError(message: string, option: string) {
  const isMap = ({ value }: { value: unknown }) => typeof value === 'object' && value !== null && !Array.isArray(value)
  return { ...ruleError(message, option), when: isMap }
}

/** Creates a config error: `<file>: <path>: <sentence>`. */
export function configError(
  file: string,
  path: ConfigPath,
  sentence: string,
  issue?: ConfigIssue,
  shownPath = path,
): RollcallError & OptionErrorFields {
  const error = new RollcallError('config', configMessage(file, shownPath, sentence))
  Object.defineProperties(error, { path: { value: path }, shownPath: { value: shownPath } })
  return Object.assign(error, { sentence, issue }) as RollcallError & OptionErrorFields
}

/** Formats an error or a warning about the option at `path`. `where` is the file, with the line if it is known. */
export function configMessage(where: string, path: ConfigPath, sentence: string): string {
  return `${where}: ${sentenceAt(path, sentence)}`
}

/** Joins `<path>: <sentence>`. An empty path is skipped. */
export function sentenceAt(path: ConfigPath, sentence: string): string {
  return path.length === 0 ? sentence : `${formatPath(path)}: ${sentence}`
}

/** Returns `got …` for the value at `path`. `raw` still has its `${NAME}`, so that no secret is shown. `needsMap` says that the option takes a map. */
export function describeGot(raw: unknown, path: ConfigPath, needsMap = false): string {
  const value = valueAt(raw, path)
  const variable = variableOf(value)
  if (variable !== undefined) return `got another value from the environment variable ${variable}`
  // A string in place of a map is some of its entries without their colons, or the value of one.
  if (isHidden(value, path) || (needsMap && typeof value === 'string')) {
    return `got ${KINDS[typeof value]} that is not shown here`
  }
  if (typeof value === 'string') return `got ${excerpt(withoutJoinedSecret(value))}`
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return `got ${excerpt(value)}`
  const keys = Object.entries(value).map(([key, entry]) => [
    entry === null || isSecret(path) ? '...' : withoutJoinedSecret(key),
  ])
  return `got ${excerpt(Object.fromEntries(keys))}`
}

/** Cuts a key or a string after the name of a secret option, as in `cookie:abc` or `5s token abc`. */
export function withoutJoinedSecret(text: string): string {
  return text.replace(JOINED, '$1...')
}

/** Whether messages must hide this value of the option at `path`. */
export function isHidden(value: unknown, path: ConfigPath): boolean {
  if (value === undefined || typeof value === 'object') return false
  // A file that is a single string may be a cookie file.
  return (
    path.length === 0 || isSecret(path) || (ADDRESS.test(path.at(-1) as string) && CREDENTIALS.test(value as string))
  )
}

/** Returns the value at `path`. If a string such as `${NODES}` is written in place of a list, it is returned for each entry. */
export function valueAt(raw: unknown, path: ConfigPath): unknown {
  return path.reduce<unknown>(
    (at, key) => (typeof at === 'string' ? at : (at as Record<PropertyKey, unknown> | null | undefined)?.[key]),
    raw,
  )
}

/** Returns the variable's name if a string is exactly one `${NAME}`; else undefined. */
export function variableOf(value: unknown): string | undefined {
  return typeof value === 'string' ? /^\$\{(\w+)[^}]*\}$/.exec(value)?.[1] : undefined
}

/** Whether the value at `path` is or contains a secret, judged by the names of the keys. */
export function isSecret(path: ConfigPath): boolean {
  return isDatabaseUrl(path) || withoutNames(path).some((key) => SECRET.test(key as string))
}

/** Whether the value at `path` is a database URL. */
export function isDatabaseUrl(path: ConfigPath): boolean {
  return path.at(-1) === 'url' && DATABASE.test(withoutNames(path).at(-2) as string)
}

/** Creates the error for the most likely cause. An unknown key comes first, since it is often a misspelled required key. */
export function explainIssues(
  file: string,
  issues: readonly z.core.$ZodIssue[],
  raw: unknown,
): RollcallError & OptionErrorFields {
  const inner = issues.flatMap(innermost)
  const chosen = inner.find(({ code }) => code === 'unrecognized_keys') ?? inner[0]
  const { path: parent = [], message = '', code = 'custom', expected, params } = (chosen ?? {}) as AnyIssue
  const isUnknown = chosen?.code === 'unrecognized_keys'
  const path = isUnknown ? [...parent, ...chosen.keys.slice(0, 1)] : parent
  const value = valueAt(raw, path)
  const mayBeSecret = value === null && typeof path.at(-1) === 'string' && (isUnknown || isUserKey(path))
  const [issue, shownPath] = [{ code, expected }, mayBeSecret ? path.slice(0, -1) : path]
  if (isUnknown) return configError(file, path, message, issue, shownPath)
  const got = describeGot(raw, path, expected === 'object' || expected === 'record')
  return configError(file, path, params?.explain?.(value) ?? `${message}, ${got}`, issue, shownPath)
}

type AnyIssue = Partial<ConfigIssue & { path: ConfigPath; message: string; params: IssueParams }>

/** The error map for zod: the message of a schema that has none of its own. Every message begins with `expected`, except for unknown keys. */
export function expectation(issue: z.core.$ZodRawIssue): string {
  switch (issue.code) {
    case 'invalid_type':
    case 'invalid_value':
    case 'invalid_union':
      return `expected ${alternatives(allowedBy(issue))}`
    case 'too_small':
      if (issue.origin === 'string') return 'expected a non-empty string'
      return issue.origin === 'array' ? 'expected at least one entry' : `expected at least ${issue.minimum}`
    case 'too_big':
      return `expected at most ${issue.maximum}${COUNTED[issue.origin] ?? ''}`
    case 'invalid_key':
      return `${issue.issues[0]?.message ?? 'expected something else'} in the key`
    case 'unrecognized_keys':
      return unknownKey(issue.keys[0] ?? '', issue.input, knownKeys(issue.inst))
    default:
      return 'expected something else'
  }
}

/** The type or the values that a schema takes, if the issue is about them. */
function allowedBy(issue: z.core.$ZodRawIssue | z.core.$ZodIssue | undefined): string[] {
  if (issue?.code === 'invalid_union') return issue.errors.flatMap(([first]) => allowedBy(first))
  if (issue?.code === 'invalid_value') return issue.values.map(String)
  return issue?.code === 'invalid_type' ? [KINDS[issue.expected] ?? issue.expected] : []
}

/** Describes an unknown key of a map. Of one without a value it shows only the first word, and only if that resembles a known key. */
function unknownKey(key: string, map: unknown, known: readonly string[]): string {
  if (valueAt(map, [key]) !== null) return unknownName('key', key, known)
  const [word = ''] = /^[\w-]*/.exec(key) ?? []
  if (nearest(word, known) !== undefined) return unknownName('key', word === key ? key : `${word}...`, known, word)
  return `unknown key without a value, not shown because it may be part of a secret; known: ${known.join(', ')}`
}

/** Returns `unknown key graze, did you mean grace?`, or the list of known names if none is similar. */
export function unknownName(word: string, name: string, known: readonly string[], meant = name): string {
  const near = nearest(meant, known)
  return `unknown ${word} ${quoteName(withoutJoinedSecret(name))}${near === undefined ? `; known: ${known.join(', ')}` : `, did you mean ${near}?`}`
}

/** Returns the issues inside a union's value, if one branch accepted the type of the value. */
export function innermost(issue: z.core.$ZodIssue): z.core.$ZodIssue[] {
  if (issue.code !== 'invalid_union') return [issue]
  const branch = issue.errors.find(([first]) => first !== undefined && acceptedType(first))
  return branch?.flatMap((inside) => innermost({ ...inside, path: [...issue.path, ...inside.path] })) ?? [issue]
}

function acceptedType({ code, path }: z.core.$ZodIssue): boolean {
  return path.length > 0 || (code !== 'invalid_type' && code !== 'invalid_value')
}

/** Returns the keys that an object's schema has; none for a schema of another type. */
export function knownKeys(schema: unknown): string[] {
  const def = (schema as z.core.$ZodType | undefined)?._zod.def as { shape?: object } | undefined
  return Object.keys(def?.shape ?? {}).filter((key) => key !== '$schema')
}

/** Writes a path as in JavaScript: `topologies.web.sources[0]`. */
export function formatPath(path: ConfigPath): string {
  return path
    .map((key) => {
      if (typeof key === 'number') return `[${key}]`
      const name = quoteName(withoutJoinedSecret(String(key)))
      return name.startsWith('"') ? `[${name}]` : `.${name}`
    })
    .join('')
    .replace(/^\./, '')
}

function alternatives(words: readonly string[]): string {
  const unique = [...new Set(words)]
  return unique.length < 2 ? unique.join('') : `${unique.slice(0, -1).join(', ')} or ${unique.at(-1)}`
}
