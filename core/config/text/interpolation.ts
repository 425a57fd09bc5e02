import { type ConfigPath, configError, isSecret } from '../../schema/errors.ts'
import { unquoted, visible } from '../../model/parse-name.ts'

/** Where a config was read, and the values of its `${NAME}`. */
export interface ConfigOrigin {
  readonly file: string
  /** The environment variables. A value that is not text counts as not set: edge hosts keep other objects there too. */
  readonly env: Readonly<Record<string, unknown>>
}

const REFERENCE = /\$\{([^}]*)\}/g
// The default ends at the first brace, so it cannot contain another reference.
const NAMED = /^([A-Za-z_]\w*)(?::-((?:(?!\$\{).)*))?$/s
// Texts that somebody else reads: here each character counts. Erlang and libcluster do not even drop the line break of a secret.
export const EXACT = /\.(cookie|secret)$|\.(meta|command|(dis)?connect|list)\b|\//

/**
 * Replaces `${NAME}` and `${NAME:-default}` in every text of `value`, but not in keys, and reads each text as it looks. Throws `config` for a
 * variable that is not set and has no default, and for a secret that becomes empty.
 */
export function interpolate(value: unknown, origin: ConfigOrigin, path: ConfigPath = []): unknown {
  // A config can contain itself. No setting is nested this deep.
  if (path.length > 32) throw configError(origin.file, path.slice(0, 3), 'expected a value, got one that holds itself')
  if (typeof value === 'string') return interpolateText(value, origin, path)
  if (Array.isArray(value)) return value.map((entry, index) => interpolate(entry, origin, [...path, index]))
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, entry]) => [key, interpolate(entry, origin, [...path, key])]),
  )
}

function interpolateText(text: string, { file, env }: ConfigOrigin, path: ConfigPath): string {
  const [exact, secret] = EXACT.exec(path.join('.')) ?? []
  const replaced = text.replaceAll(REFERENCE, (reference: string, inside: string) => {
    const [, name, fallback] = NAMED.exec(inside) ?? []
    if (name === undefined) {
      // The text after the name may be a default, and that may be a secret: do not show it.
      const got = /^\$\{\w*/.exec(reference)?.[0]
      throw configError(file, path, `expected \${NAME} or \${NAME:-default}, got another form after ${got}`)
    }
    const found = env[name]
    if (typeof found === 'string' && (found !== '' || fallback === undefined)) {
      // `echo` writes a line break at the end, also into a Secret of Kubernetes.
      return secret === undefined ? found.replace(/\r?\n$/, '') : found
    }
    if (fallback !== undefined) return fallback
    throw configError(file, path, `expected the environment variable ${name}, got nothing: it is not set`)
  })
  const result = exact === undefined ? asItLooks(replaced, text) : replaced
  if (result === '' && text !== '' && isSecret(path)) {
    throw configError(file, path, `expected a value in ${text}, got nothing: it is empty`)
  }
  return result
}

/**
 * Removes what nobody sees or means: invisible characters, white space at the ends, and the quotes that an editor made typographic or that
 * `docker run --env-file` left in a variable. Other quotes in the config were written on purpose.
 */
function asItLooks(replaced: string, written: string): string {
  const plain = visible(replaced).trim()
  return replaced === written && /^:?["'`]/.test(plain) ? plain : unquoted(plain)
}
