import { type ConfigPath, configError, isSecret } from '../../schema/errors.ts'
import { isInPlugin, isUserKey, ownKeys } from '../../schema/option-path.ts'
import { unquoted, visible } from '../../model/parse-name.ts'

/** Where a config was read, and the values of its `${NAME}`. */
export interface ConfigOrigin {
  readonly file: string
  /** The environment variables. A value that is not text counts as not set: edge hosts keep other objects there too. */
  readonly env: Readonly<Record<string, unknown>>
}

// It also matches without the closing brace. Else a text of many `${` would be searched to its end for each.
const REFERENCE = /\$\{([^}]*)\}?/g
// The default ends at the first brace, so it cannot contain another reference.
const NAMED = /^([A-Za-z_]\w*)(?::-((?:(?!\$\{).)*))?$/s
const QUOTE = /^:?["'`]/
// Texts that somebody else reads: here each character counts.
const EXACT = /\.(cookie|secret|meta|command|(dis)?connect|list)\b/
// Erlang and libcluster do not even drop the line break of a secret.
const SHARED_SECRET = /^(cookie|secret)$/

/**
 * Replaces `${NAME}` and `${NAME:-default}` in every text of `value`, but not in keys, and reads each text as it looks. Throws `config` for a
 * variable that is not set and has no default, and for a secret that becomes empty.
 */
export function interpolate(value: unknown, origin: ConfigOrigin, path: ConfigPath = []): unknown {
  // A config can contain itself. No setting is nested this deep.
  if (path.length > 32)
    throw configError(origin.file, path.slice(0, 3), 'more than 32 levels, or a value that holds itself')
  if (typeof value === 'string') return interpolateText(value, origin, path)
  if (Array.isArray(value)) return value.map((entry, index) => interpolate(entry, origin, [...path, index]))
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, entry]) => [key, interpolate(entry, origin, [...path, key])]),
  )
}

function interpolateText(text: string, origin: ConfigOrigin, path: ConfigPath): string {
  const own = ownKeys(path)
  const replaced = substitute(text, origin, path)
  const result = isInPlugin(path) || EXACT.test(own.join('.')) ? replaced : asItLooks(replaced, text, path)
  if (result === '' && text !== '' && isSecret(own)) throw emptySecret(origin.file, path, text)
  return result
}

/** Makes the error for a secret that is empty once the variables in `written` are replaced. */
export function emptySecret(file: string, path: ConfigPath, written: string): Error {
  return configError(file, path, `expected a value in ${written}, got nothing: it is empty`)
}

/** Replaces the variables in one text, and changes nothing else. Throws as {@link interpolate}. */
export function substitute(text: string, { file, env }: ConfigOrigin, path: ConfigPath): string {
  return text.replaceAll(REFERENCE, (reference: string, inside: string) => {
    if (!reference.endsWith('}')) return reference
    const [, name, fallback] = NAMED.exec(inside) ?? []
    if (name === undefined) {
      // The text after the name may be a default, and that may be a secret: do not show it.
      const got = /^\$\{\w*/.exec(reference)?.[0]
      throw configError(file, path, `expected \${NAME} or \${NAME:-default}, got another form after ${got}`)
    }
    const found = env[name]
    if (typeof found === 'string' && (found !== '' || fallback === undefined)) {
      // `echo` writes a line break at the end, also into a Secret of Kubernetes.
      return SHARED_SECRET.test(ownKeys(path).at(-1) as string) ? found : found.replace(/\r?\n$/, '')
    }
    if (fallback !== undefined) return fallback
    throw configError(file, path, `expected the environment variable ${name}, got nothing: it is not set`)
  })
}

/**
 * Removes what nobody sees or means: invisible characters, white space at the ends, and the quotes that an editor made typographic or that
 * `docker run --env-file` left in a variable. Other quotes in the config were written on purpose.
 */
function asItLooks(replaced: string, written: string, path: ConfigPath): string {
  const plain = visible(replaced).trim()
  // A header or a parameter may need quotes around a variable, as in If-Match: '"${ETAG}"'.
  const matchesMeshTarget = replaced === written ? QUOTE.test(plain) : isUserKey(path) && QUOTE.test(written)
  return matchesMeshTarget ? plain : unquoted(plain)
}
