import { type ConfigPath, isDatabaseUrl, isSecret } from './errors.ts'
import { isInPlugin, isUserKey, withoutNames } from './option-path.ts'

// Programs quote a secret in parts: up to a slash, or with some characters encoded. So every 8 characters of it are hidden. A shorter part may
// be a word of a message, as in `another-token`, and a secret of less than 5 characters too.
const PARTS = /(?=(.{8}|^.{5,7}$))/gm
const CREDENTIALS = /^(\w[\w+.-]*):\/\/([^:]*)(?::([^]*))?@/
const PASSWORDS = /[?&]\w*password=([^&#]*)/g
// A shorter argument is mostly the name of a subcommand.
const MIN_ARGUMENT = 8

/**
 * Whether the option at `path` is a secret itself. It judges by the nearest key: the `url` under `token` is none. Every header
 * and every argument of a program may be one, and in a query many APIs call it only `key`. The path of a file is none.
 */
export function isSecretOption(written: ConfigPath): boolean {
  const path = withoutNames(written)
  const keys = path.filter((key) => typeof key === 'string')
  const [key = '', parent] = keys.toReversed()
  if (isProgram(path)) return Number(path.at(-1)) > 0
  // These two are options that contain secrets. As the name of a parameter or a tag they say nothing.
  if (/^(exec|headers)$/.test(key) && parent !== 'headers' && isUserKey(written) && !isInPlugin(written)) return false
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
    // Elsewhere a token may stand alone. A database names the user in its errors, and that helps.
    return [password ?? (scheme.startsWith('postgres') ? '' : user), ...inQuery].flatMap(decoded)
  }
  if (!isSecretOption(path)) return []
  return isProgram(path) && value.length < MIN_ARGUMENT ? [] : [value]
}

/** A text as it is, and decoded if it is encoded as in a URL. */
function decoded(text: string): string[] {
  try {
    return [text, decodeURIComponent(text)]
  } catch {
    return [text]
  }
}

/** Removes secrets from a text that another program or library wrote, also where it has only a part of one, or has encoded it. */
export function withoutSecrets(text: string, secrets: readonly string[], shown = '***'): string {
  const forms = secrets.flatMap((secret) => [secret, encodeURIComponent(secret.toWellFormed())]).join('\n')
  const any = Array.from(forms.matchAll(PARTS), ([, part]) => part?.replace(/\W/g, '\\$&')).join('|')
  // Each match goes on to the end of the last part in it.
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
