// Adds the line, the column and a likely cause to a config error. The schema sees only values, so it cannot tell that the real problem is a
// missing space, wrong indentation or an invisible character.
import { type OptionErrorFields, configMessage, isHidden, isSecret, valueAt } from '../../schema/errors.ts'
import { RollcallError } from '../../common/error.ts'
import { hideCredentials, joinMessages, quoteName } from '../../common/excerpt.ts'
import { NODE_LIST } from './coerce.ts'
import type { ConfigOrigin } from './interpolation.ts'
import { describePasteError } from './invisible-characters.ts'
import { unfilledIn } from './placeholders.ts'
import { fileAt, positionOf } from './positions.ts'

/**
 * Adds the option's position to a config error, and a hint such as `There is a zero-width space before the 1.` `raw` is the config as written.
 * Any other error is returned unchanged.
 */
export function locatedError(error: unknown, raw: unknown, { file, env }: ConfigOrigin): unknown {
  if (!isOptionError(error)) return error
  const { path, shownPath, sentence, issue } = error
  const position = positionOf(raw, path, issue?.code === 'unrecognized_keys' ? 'key' : 'value')
  const cause = likelyCause(raw, error, env)
  const withHint = cause === undefined ? sentence : joinMessages([sentence, `There is ${cause}.`])
  error.message = hideCredentials(configMessage(fileAt(file, position), shownPath, withHint))
  return error
}

/** Whether an error is about one option of a config. */
export function isOptionError(error: unknown): error is RollcallError & OptionErrorFields {
  return error instanceof RollcallError && 'sentence' in error
}

function likelyCause(raw: unknown, { path, issue }: OptionErrorFields, env: ConfigOrigin['env']): string | undefined {
  const { code, expected } = issue ?? {}
  // If the length is wrong, the characters are not the cause.
  if (code === 'too_big' || code === 'too_small') return undefined
  const isKey = code === 'unrecognized_keys'
  const wrong = isKey ? path.at(-1) : valueAt(raw, path)
  const above = isKey ? emptyKeyBefore(wrong, valueAt(raw, path.slice(0, -1))) : undefined
  const [first = wrong] = typeof wrong === 'object' ? Object.keys(wrong ?? {}) : []
  if (typeof first !== 'string') return undefined
  if (expected === 'array' && /^-\w/.test(first)) return 'no space after the dash'
  const needsMap = isKey || expected === 'object' || expected === 'record'
  if (needsMap && /^[\w.-]+:(?![/:])[!-~]/.test(first)) return 'no space after the colon'
  if (above !== undefined) return `not enough indentation to put it under ${quoteName(above)}`
  if (first !== wrong) return undefined
  // The variable of a list may have line breaks, and comments in any language.
  if (issue === undefined && NODE_LIST.test(String(path.at(-1)))) return undefined
  return (
    // A check outside the schema has named it already.
    (issue && unfilledIn(first)) ??
    describePasteError(first, isSecret(path) || isHidden(first, path)) ??
    pasteErrorInVariables(first, env)
  )
}

/** The key that precedes `key` in a map, if its value is empty. */
function emptyKeyBefore(key: unknown, mapping: unknown): string | undefined {
  const entries = Object.entries(mapping ?? {})
  const [above, value] = entries[entries.findIndex(([each]) => each === key) - 1] ?? []
  return /^(null|\{\})$/.test(JSON.stringify(value)) ? above : undefined
}

function pasteErrorInVariables(text: string, env: ConfigOrigin['env']): string | undefined {
  const variables = Array.from(text.matchAll(/\$\{(\w+)/g), ([, name = '']) => name)
  const [description] = variables.flatMap((name) => {
    const found = env[name]
    return (typeof found === 'string' ? describePasteError(found, true, name) : undefined) ?? []
  })
  return description
}
