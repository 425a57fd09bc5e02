// Checks of single values that a schema cannot make, because they compare the raw value with the interpolated one. Only text in the file can be
// a template or a placeholder: a value from the environment is data, whatever it looks like.
import { type ConfigPath, configError, isSecret, valueAt } from '../schema/errors.ts'
import { entriesOf, isInPlugin, isUserKey, ownKeys } from '../schema/option-path.ts'
import { isSecretOption } from '../schema/redact.ts'
import type { ConfigWarning, Warn } from './warnings.ts'
import { type ConfigOrigin, emptySecret, substitute } from './text/interpolation.ts'
import { isPlaceholder, unfilledIn } from './text/placeholders.ts'

const PORT = /^[^/?#]*:(\d+)/
const URL_OPTIONS = new Set<unknown>(['url', 'server', 'endpoint'])
// An empty secret must not turn off the authentication of a plugin.
const PLUGIN_SECRET = /(cookie|token|secret|password|authorization|api.?key)$/i
// Other programs have templates of their own, as in `docker ps --format {{.Names}}` and `sh -c $SCRIPT`.
const PASSED_THROUGH = new Set<unknown>(['meta', 'command', 'connect', 'disconnect', 'list'])

/** A config as written, and with its variables replaced. */
export interface ConfigValues extends ConfigOrigin {
  readonly raw: unknown
  readonly given: unknown
}

/** Throws `config` for the first unusable value: a placeholder from `rollcall init`, a plugin's empty secret, or a URL with an invalid port. */
export function requireUsable({ raw, given, file }: ConfigValues): void {
  for (const [path, written] of entriesOf(raw)) {
    if (typeof written !== 'string') continue
    if (isPlaceholder(written))
      throw configError(file, path, `rollcall init could not read this value. Replace ${written}`)
    if (isInPlugin(path) && PLUGIN_SECRET.test(String(path.at(-1))) && written !== '' && valueAt(given, path) === '') {
      throw emptySecret(file, path, written)
    }
    if (URL_OPTIONS.has(path.at(-1)) && !isUserKey(path) && hasWrongPort(valueAt(given, path) as string)) {
      throw configError(file, path, 'the port in this URL is above 65535')
    }
  }
}

function hasWrongPort(url: string): boolean {
  const [, rest = ''] = url.split('://', 2)
  // An @ may end a password or be part of a path, so the port must be invalid in both interpretations.
  return [rest, rest.slice(rest.lastIndexOf('@') + 1)].every((each) => Number(PORT.exec(each)?.[1]) > 65_535)
}

/** Warns about the values that are probably not what their author meant. No message quotes a value. */
export function valueWarnings(values: ConfigValues, warn: Warn): ConfigWarning[] {
  const warnings: ConfigWarning[] = []
  for (const [path, written] of entriesOf(values.raw)) {
    if (path.at(-1) === '__proto__') {
      warnings.push(warn('reserved_name', path, 'JavaScript reserves this name, so the entry is ignored. Rename it.'))
    }
    if (typeof written === 'string') warnings.push(...textWarnings(written, path, values, warn))
  }
  return warnings
}

function textWarnings(written: string, path: ConfigPath, values: ConfigValues, warn: Warn): ConfigWarning[] {
  const own = ownKeys(path)
  // A variable counts as a plain word, and its default as text of the file.
  const unfilled = unfilledIn(written.replaceAll(/\$\{\w+(?::-([^}]*))?\}?/g, (_all, fallback = 'x') => fallback))
  if (unfilled !== undefined && !isInPlugin(path) && !own.some((key) => PASSED_THROUGH.has(key))) {
    const advice = 'Write a variable as ${NAME}. If the value is right, move it into an environment variable.'
    return [warn('unfilled_template', path, `the value contains ${unfilled} and is used literally. ${advice}`)]
  }
  // Quotes and spaces can be a part of a secret, a header or a tag. They are never a part of a host, a name or a duration.
  if (!isUserKey(path) && !isSecretOption(path)) return []
  const used = valueAt(values.given, path)
  if (used === '' && written !== '' && isSecret(path)) {
    return [
      warn(
        'empty_secret',
        path,
        'the name suggests a secret, and the value is empty. Set its variable, or remove the entry.',
      ),
    ]
  }
  if (used === substitute(written, values, path)) return []
  const advice =
    'Remove them from the value. If the quotes belong to a header or a parameter, write them in the config.'
  return [
    warn(
      'value_trimmed',
      path,
      `the value is used without its quotes, outer spaces or invisible characters. ${advice}`,
    ),
  ]
}
