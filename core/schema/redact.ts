// Decides which options are secrets, and removes their values from text that rollcall did not write: the errors of servers, libraries, programs
// and plugins may repeat a token or a password.
import { hideCredentials } from '../common/excerpt.ts'
import { type ConfigPath, isDatabaseUrl, isSecret } from './errors.ts'
import { isInPlugin, isUserKey, withoutNames } from './option-path.ts'

// Programs may quote only a part of a secret: up to a slash, or with some characters encoded. So every substring of 8 characters is hidden. A
// shorter part, or a secret of fewer than 5 characters, may be an ordinary word of a message, as in `another-token`.
const PARTS = /(?=(.{8}|^.{5,7}$))/gm
const CREDENTIALS = /^(\w[\w+.-]*):\/\/([^:]*)(?::([^]*))?@/
const PARAMETERS = /[?&]([\w-]+)=([^&#]*)/g
// A shorter argument is usually the name of a subcommand.
const MIN_ARGUMENT = 8
// Programs match on these fields, so they stay as they are even if a header or an argument has the same text.
const IDENTIFIER = /^(code|kind|node|source|topology|type)$/

/**
 * Whether the option at `path` is itself a secret. The nearest key decides: the `url` under `token` is not one. Every header and every program
 * argument may be one, and many APIs call their query parameter just `key`. A file path is not a secret.
 */
export function isSecretOption(raw: ConfigPath): boolean {
  const path = withoutNames(raw)
  const keys = path.filter((key) => typeof key === 'string')
  const [key = '', parent] = keys.toReversed()
  if (isProgram(path)) return Number(path.at(-1)) > 0
  // As options, these two contain secrets. As the name of a parameter or a tag they are ordinary words.
  if (/^(exec|headers)$/.test(key) && parent !== 'headers' && isUserKey(raw) && !isInPlugin(raw)) return false
  const isPair = parent === 'headers' || (parent === 'query' && /key/i.test(key))
  return isPair || isDatabaseUrl(path) || (isSecret([key]) && !/file$/i.test(key))
}

function isProgram(path: ConfigPath): boolean {
  return typeof path.at(-1) === 'number' && (path.at(-2) === 'command' || path.at(-3) === 'exec')
}

/** Lists the secrets in the options of a source that its messages may repeat. */
export function secretsOf(value: unknown, path: ConfigPath = []): string[] {
  if (typeof value === 'object' && value !== null) {
    const entries = Array.isArray(value) ? [...value.entries()] : Object.entries(value)
    return entries.flatMap(([key, entry]) => secretsOf(entry, [...path, key]))
  }
  if (typeof value !== 'string') return []
  const isWhole = isSecretOption(path) && !CREDENTIALS.test(value) && !(isProgram(path) && value.length < MIN_ARGUMENT)
  return [...secretsInUrl(value), ...(isWhole ? [value] : [])]
}

/** Lists the password and the secret parameters of a URL. Any other string has none. */
export function secretsInUrl(url: string): string[] {
  const [, scheme = '', user = '', password] = CREDENTIALS.exec(url) ?? []
  const parameters = url.includes('://') ? [...url.matchAll(PARAMETERS)] : []
  const inQuery = parameters.flatMap(([, name = '', value = '']) => (name === 'key' || isSecret([name]) ? value : []))
  // In other URLs the user part may be a token. A database names the user in its errors, which is useful.
  return [password ?? (/^(postg|ecto)/.test(scheme) ? '' : user), ...inQuery].filter(Boolean).flatMap(decoded)
}

/** Lists the tokens in the headers of a request, without their schemes. */
export function tokensIn(headers: object = {}): string[] {
  return Object.entries(headers).flatMap(([name, value]) =>
    /authorization|token/i.test(name) ? String(value).replace(/^.* /, '') : [],
  )
}

/** A string, and its percent-decoded form if it has one. */
function decoded(text: string): string[] {
  try {
    return [text, decodeURIComponent(text)]
  } catch {
    return [text]
  }
}

/** Removes secrets from the output of another program or library, also if they are partial, percent-encoded or escaped as in JSON. */
export function withoutSecrets(text: string, secrets: readonly string[], shown = '***'): string {
  const forms = secrets.flatMap((secret) => [
    secret,
    encodeURIComponent(secret.toWellFormed()),
    JSON.stringify(secret).slice(1, -1),
  ])
  const any = Array.from(forms.join('\n').matchAll(PARTS), ([, part]) => part?.replace(/\W/g, '\\$&')).join('|')
  // Each match extends to the end of the last overlapping substring.
  return any ? text.replace(new RegExp(`((?=${any}).)*(${any})`, 'gi'), shown) : text
}

/**
 * Removes secrets, and the credentials of URLs, from every string in a value. Lists and objects are copied. An error is changed in place, with its
 * causes, because a log prints them all. `done` has the result for each object, since a plugin may log one that contains itself.
 */
export function redact<Value>(value: Value, secrets: readonly string[], done = new Map<unknown, object>()): Value {
  if (typeof value === 'string') return withoutSecrets(hideCredentials(value), secrets) as Value
  if (typeof value !== 'object' || value === null) return value
  if (done.has(value)) return done.get(value) as Value
  // A log prints a URL or a date as this string.
  if ('toJSON' in value && typeof value.toJSON === 'function' && !(value instanceof Error)) {
    return redact(value.toJSON(), secrets, done.set(value, {}))
  }
  const result = value instanceof Error ? value : Array.isArray(value) ? [] : {}
  done.set(value, result)
  for (const [key, field] of Object.entries(fieldsToRedact(value))) {
    if ('value' in field && !IDENTIFIER.test(key)) field.value = redact(field.value, secrets, done)
    Reflect.defineProperty(result, key, field)
  }
  return result as Value
}

/** Returns descriptors, because a getter may throw. A log prints no other fields of an error than these, and its code. */
function fieldsToRedact(value: object): PropertyDescriptorMap {
  if (!(value instanceof Error)) return Object.getOwnPropertyDescriptors(value)
  const keys = (['message', 'stack', 'cause'] as const).filter((key) => key in value)
  return Object.fromEntries(keys.map((key) => [key, { value: value[key], configurable: true, writable: true }]))
}
