// Checks of single values that a schema cannot make, because they compare the raw value with the interpolated one. Only text in the file can be
// a template or a placeholder: a value from the environment is data, whatever it looks like.
import { type ConfigPath, isSecret, valueAt } from '../schema/errors.ts'
import { entriesOf, isInPlugin, isUserKey, ownKeys } from '../schema/option-path.ts'
import { isSecretOption } from '../schema/redact.ts'
import { type Finding, refusal } from './findings.ts'
import { type CheckedOrigin, describeEmptySecret, substitute } from './text/interpolation.ts'
import { isPlaceholder, unfilledIn } from './text/placeholders.ts'

const PORT = /^[^/?#]*:(\d+)/
const URL_OPTIONS = new Set<unknown>(['url', 'server', 'endpoint'])
// Other programs have templates of their own, as in `docker ps --format {{.Names}}` and `sh -c $SCRIPT`.
const PASSED_THROUGH = new Set<unknown>(['meta', 'command', 'connect', 'disconnect', 'list'])
const UNFILLED_ADVICE = 'Write a variable as ${NAME}. If the value is right, move it into an environment variable.'
const TRIMMED =
  'the value is used without its quotes, outer spaces or invisible characters. ' +
  'Remove them from the value. If the quotes belong to a header or a parameter, write them in the config.'

/** A config as written, and with its variables replaced. */
export interface ConfigValues extends CheckedOrigin {
  readonly raw: unknown
  readonly given: unknown
}

/** Checks each value of a config. No finding quotes one. */
export function* checkValues(values: ConfigValues): Generator<Finding> {
  for (const [path, written] of entriesOf(values.raw)) {
    if (path.at(-1) === '__proto__') yield refusal(path, 'JavaScript reserves this name. Rename the entry.')
    if (typeof written !== 'string') continue
    const used = valueAt(values.given, path) as string
    const problem = describeMisreading(written, used, path)
    if (problem !== undefined) yield refusal(path, problem)
    else if (mayNeedItsQuotes(path) && used !== substitute(written, values, path)) {
      yield { code: 'value_trimmed', path, sentence: TRIMMED }
    }
  }
}

function describeMisreading(written: string, used: string, path: ConfigPath): string | undefined {
  if (isPlaceholder(written)) return `rollcall init left this value for you. Replace ${written}`
  if (URL_OPTIONS.has(path.at(-1)) && !isUserKey(path) && hasWrongPort(used)) {
    return 'the port in this URL is above 65535'
  }
  // An empty secret must not turn off the authentication of a source.
  if (used === '' && written !== '' && isSecret(path)) return describeEmptySecret(written)
  // A variable counts as a plain word, and its default as text of the file.
  const unfilled = unfilledIn(written.replaceAll(/\$\{\w+(?::-([^}]*))?\}?/g, (_all, fallback = 'x') => fallback))
  if (unfilled === undefined || mayHaveOwnTemplates(path)) return undefined
  return `the value contains ${unfilled}. ${UNFILLED_ADVICE}`
}

function mayHaveOwnTemplates(path: ConfigPath): boolean {
  if (ownKeys(path).some((key) => PASSED_THROUGH.has(key))) return true
  return isInPlugin(path) && !isSecretOption(path)
}

/** Quotes and spaces can be a part of a secret, a header or a tag, but never of a host, a name or a duration. */
function mayNeedItsQuotes(path: ConfigPath): boolean {
  return isUserKey(path) || isSecretOption(path)
}

function hasWrongPort(url: string): boolean {
  const [, rest = ''] = url.split('://', 2)
  // An @ may end a password or be part of a path, so the port must be invalid in both interpretations.
  return [rest, rest.slice(rest.lastIndexOf('@') + 1)].every((each) => Number(PORT.exec(each)?.[1]) > 65_535)
}
