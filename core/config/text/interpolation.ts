// Replaces `${NAME}` in config values, and normalizes the result. This directory deals with the config as text:
// positions in the file, variables, and the damage that copy and paste does.
import { type ConfigPath, configError, isSecret } from '../../schema/errors.ts'
import { isInPlugin, isUserKey, ownKeys } from '../../schema/option-path.ts'
import { unquoted, visible } from '../../model/parse-name.ts'

/** Where a config was read, and the values of its `${NAME}`. */
export interface ConfigOrigin {
  readonly file: string
  /** The environment variables. A value that is not a string counts as unset: edge hosts keep their bindings there too. */
  readonly env: Readonly<Record<string, unknown>>
}

/** The same, for a check that runs without the host's variables. */
export interface CheckedOrigin extends ConfigOrigin {
  /** Returns a value for a variable that is unset and has no default. @default such a variable is an error */
  readonly standIn?: ((name: string) => string) | undefined
}

// This also matches without the closing brace. Otherwise a string with many `${` would take quadratic time.
const REFERENCE = /\$\{([^}]*)\}?/g
// The default ends at the first brace, so it cannot contain another reference.
const NAMED = /^([A-Za-z_]\w*)(?::-((?:(?!\$\{).)*))?$/s
const QUOTE = /^:?["'`]/
// Other programs use these values too, so they must be kept byte for byte.
const EXACT = /\.(cookie|secret|meta|command|(dis)?connect|list)\b/
// Erlang and libcluster keep even a trailing line break in a secret.
const SHARED_SECRET = /^(cookie|secret)$/

/**
 * Replaces `${NAME}` and `${NAME:-default}` in every string of `value`, but not in keys, and normalizes each string. Throws `config` for an
 * unset variable without a default, and for a secret that becomes empty.
 */
export function interpolate(value: unknown, origin: CheckedOrigin, path: ConfigPath = []): unknown {
  // A config can contain itself. No setting is nested this deep.
  if (path.length > 32)
    throw configError(origin.file, path.slice(0, 3), 'more than 32 levels of nesting, or a value that contains itself')
  if (typeof value === 'string') return interpolateText(value, origin, path)
  if (Array.isArray(value)) return value.map((entry, index) => interpolate(entry, origin, [...path, index]))
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, entry]) => [key, interpolate(entry, origin, [...path, key])]),
  )
}

function interpolateText(text: string, origin: CheckedOrigin, path: ConfigPath): string {
  const own = ownKeys(path)
  const replaced = substitute(text, origin, path)
  const result = isInPlugin(path) || EXACT.test(own.join('.')) ? replaced : normalize(replaced, text, path)
  if (result === '' && text !== '' && isSecret(own)) throw configError(origin.file, path, describeEmptySecret(text))
  return result
}

/** Describes a secret that is empty once the variables in `written` are replaced. */
export function describeEmptySecret(written: string): string {
  // Name only the variable: its default may be a secret, and the text around it may have line breaks.
  const variable = /\$\{\w+/.exec(written)?.[0]
  const subject = variable === undefined ? 'the secret' : `the secret ${variable}}`
  return `${subject} is empty. Give it a value.`
}

/** Replaces the variables in one string, and changes nothing else. Throws as {@link interpolate}. */
export function substitute(text: string, { file, env, standIn }: CheckedOrigin, path: ConfigPath): string {
  return text.replaceAll(REFERENCE, (reference: string, inside: string) => {
    if (!reference.endsWith('}')) return reference
    const [, name, fallback] = NAMED.exec(inside) ?? []
    if (name === undefined) {
      // The text after the name may be a default, and that may be a secret: do not show it.
      const start = /^\$\{\w*/.exec(reference)?.[0]
      throw configError(file, path, `unsupported variable syntax after ${start}. Write \${NAME} or \${NAME:-default}.`)
    }
    const found = env[name]
    if (typeof found === 'string' && (found !== '' || fallback === undefined)) {
      // `echo` appends a line break, which also ends up in Kubernetes Secrets.
      return SHARED_SECRET.test(ownKeys(path).at(-1) as string) ? found : found.replace(/\r?\n$/, '')
    }
    if (fallback !== undefined) return fallback
    if (standIn !== undefined) return standIn(name)
    throw configError(file, path, `the environment variable ${name} is not set`)
  })
}

/**
 * Removes invisible characters, surrounding white space, and quotes that an editor made typographic or that `docker run --env-file` left in a
 * variable. Other quotes in the config were written on purpose.
 */
function normalize(replaced: string, written: string, path: ConfigPath): string {
  const plain = visible(replaced).trim()
  // A header or a parameter may need quotes around a variable, as in If-Match: '"${ETAG}"'.
  const keepsQuotes = replaced === written ? QUOTE.test(plain) : isUserKey(path) && QUOTE.test(written)
  return keepsQuotes ? plain : unquoted(plain)
}
