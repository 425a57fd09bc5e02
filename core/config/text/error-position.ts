import { type ConfigMistake, configMessage, isHidden, isSecret, valueAt } from '../../schema/errors.ts'
import { RollcallError } from '../../common/error.ts'
import { hideCredentials, quoteName } from '../../common/excerpt.ts'
import type { ConfigOrigin } from './interpolation.ts'
import { describeSlip } from './invisible-characters.ts'
import { ASSIGNMENT } from './other-syntax.ts'
import { unfilledIn } from './placeholders.ts'
import { fileAt, placeOf } from './positions.ts'

/**
 * Adds to the error of an option where it is written, and what in its text looks right and is not: `there is a zero-width space before the 1`.
 * `raw` is the config as written. Any other error stays as it is.
 */
export function locatedError(error: unknown, raw: unknown, { file, env }: ConfigOrigin): unknown {
  if (!isMistake(error)) return error
  const { path, sentence, issue } = error
  const place = placeOf(raw, path, issue?.code === 'unrecognized_keys' ? 'key' : 'value')
  const cause = likelyCause(raw, error, env)
  const hint = cause === undefined ? '' : `${/[.?]$/.test(sentence) ? ' T' : ': t'}here is ${cause}`
  error.message = hideCredentials(configMessage(fileAt(file, place), path, sentence + hint))
  return error
}

/** Whether an error is about one place in a config. */
export function isMistake(error: unknown): error is RollcallError & ConfigMistake {
  return error instanceof RollcallError && 'sentence' in error
}

function likelyCause(raw: unknown, { path, issue }: ConfigMistake, env: ConfigOrigin['env']): string | undefined {
  const { code, expected } = issue ?? {}
  // A text of the wrong length may have any characters.
  if (code === 'too_big' || code === 'too_small') return undefined
  const isKey = code === 'unrecognized_keys'
  const wrong = isKey ? path.at(-1) : valueAt(raw, path)
  const above = isKey ? emptyKeyBefore(wrong, valueAt(raw, path.slice(0, -1))) : undefined
  const [first = wrong] = typeof wrong === 'object' ? Object.keys(wrong ?? {}) : []
  if (typeof first !== 'string') return undefined
  if (expected === 'array' && /^-\w/.test(first)) return 'no space after the dash'
  const needsMap = isKey || expected === 'object' || expected === 'record'
  if (needsMap && /^[\w.-]+:(?![/:])[!-~]/.test(first)) return 'no space after the colon'
  if ((needsMap || expected === 'array') && ASSIGNMENT.test(first))
    return 'an = where YAML has a colon: write key: value'
  if (above !== undefined) return `too little space before it to be under ${quoteName(above)}`
  if (first !== wrong) return undefined
  return (
    unfilledIn(first) ?? describeSlip(first, isSecret(path) || isHidden(first, path)) ?? slipInVariables(first, env)
  )
}

/** The key before another one in a mapping, if it has nothing under it. */
function emptyKeyBefore(key: unknown, mapping: unknown): string | undefined {
  const entries = Object.entries(mapping ?? {})
  const [above, value] = entries[entries.findIndex(([each]) => each === key) - 1] ?? []
  return /^(null|\{\})$/.test(JSON.stringify(value)) ? above : undefined
}

function slipInVariables(text: string, env: ConfigOrigin['env']): string | undefined {
  const variables = Array.from(text.matchAll(/\$\{(\w+)/g), ([, name = '']) => name)
  const [slip] = variables.flatMap((name) => {
    const found = env[name]
    return (typeof found === 'string' ? describeSlip(found, true, name) : undefined) ?? []
  })
  return slip
}
