// Decides which options are secrets, and removes their values from text that rollcall did not write: the errors of servers, libraries, programs
// and plugins may repeat a token or a password.
import { type ConfigPath, isDatabaseUrl, isSecret } from './errors.ts'
import { isInPlugin, isUserKey, withoutNames } from './option-path.ts'

// Programs may quote only a part of a secret: up to a slash, or with some characters encoded. So every substring of 8 characters is hidden. A
// shorter part, or a secret of fewer than 5 characters, may be an ordinary word of a message, as in `another-token`.
const PARTS = /(?=(.{8}|^.{5,7}$))/gm
const CREDENTIALS = /^(\w[\w+.-]*):\/\/([^:]*)(?::([^]*))?@/
const PASSWORDS = /[?&]\w*password=([^&#]*)/g
// A shorter argument is usually the name of a subcommand.
const MIN_ARGUMENT = 8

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
  const [address, scheme = '', user = '', password] = CREDENTIALS.exec(value) ?? []
  if (address !== undefined) {
    const inQuery = Array.from(value.matchAll(PASSWORDS), ([, each = '']) => each)
    // In other URLs the user part may be a token. A database names the user in its errors, which is useful.
    return [password ?? (scheme.startsWith('postgres') ? '' : user), ...inQuery].flatMap(decoded)
  }
  if (!isSecretOption(path)) return []
  return isProgram(path) && value.length < MIN_ARGUMENT ? [] : [value]
}

/** A string, and its percent-decoded form if it has one. */
function decoded(text: string): string[] {
  try {
    return [text, decodeURIComponent(text)]
  } catch {
    return [text]
  }
}

/** Removes secrets from the output of another program or library, also if they are partial or percent-encoded. */
export function withoutSecrets(text: string, secrets: readonly string[], shown = '***'): string {
  const forms = secrets.flatMap((secret) => [secret, encodeURIComponent(secret.toWellFormed())]).join('\n')
  const any = Array.from(forms.matchAll(PARTS), ([, part]) => part?.replace(/\W/g, '\\$&')).join('|')
  // Each match extends to the end of the last overlapping substring.
  return any ? text.replace(new RegExp(`((?=${any}).)*(${any})`, 'gi'), shown) : text
}

/** Removes secrets from an error and its causes, because a log prints them all. Their codes stay as they are. */
export function cleanError<Thrown>(error: Thrown, secrets: readonly string[]): Thrown {
  for (let each: unknown = error; each instanceof Error; each = each.cause) {
    for (const key of ['message', 'stack'] as const) {
      Object.defineProperty(each, key, { value: withoutSecrets(String(each[key]), secrets) })
    }
  }
  return error
}
