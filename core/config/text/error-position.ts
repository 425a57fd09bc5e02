import { type ConfigPath, isSecret, valueAt } from '../../schema/errors.ts'
import { RollcallError } from '../../common/error.ts'
import { quoteName } from '../../common/excerpt.ts'
import type { ConfigOrigin } from './interpolation.ts'
import { describeSlip } from './invisible-characters.ts'
import { placeOf } from './positions.ts'

/**
 * Adds to the error of an option where it is written, and what in its text looks right and is not: `there is a zero-width space before the 1`.
 * `raw` is the config as written. Any other error stays as it is.
 */
export function locatedError(error: unknown, raw: unknown, { file, env }: ConfigOrigin): unknown {
  const { path } = (error ?? {}) as { path?: ConfigPath }
  if (!(error instanceof RollcallError) || path === undefined) return error
  const isKey = error.message.includes(': unknown ')
  const place = placeOf(raw, path, isKey ? 'key' : 'value')
  const begin = `[config] ${file}`
  const where = place === undefined ? begin : `${begin}, line ${place.line}, column ${place.column}`
  const slip = slipAt(raw, path, { message: error.message, isKey, env })
  const sentence = error.message.slice(begin.length)
  error.message = `${where}${sentence}${slip === undefined ? '' : `${sentence.endsWith('?') ? ' T' : ': t'}here is ${slip}`}`
  return error
}

interface Mistake {
  readonly message: string
  /** Whether the key is wrong, not its value. */
  readonly isKey: boolean
  readonly env: ConfigOrigin['env']
}

function slipAt(raw: unknown, path: ConfigPath, { message, isKey, env }: Mistake): string | undefined {
  // A text of the wrong length may have any characters.
  if (/expected at (most|least)/.test(message)) return undefined
  const wrong = isKey ? path.at(-1) : valueAt(raw, path)
  const above = isKey ? emptyKeyBefore(wrong, valueAt(raw, path.slice(0, -1))) : undefined
  const [first = wrong] = typeof wrong === 'object' ? Object.keys(wrong ?? {}) : []
  if (typeof first !== 'string') return undefined
  if (message.includes('expected a list') && /^-\w/.test(first)) return 'no space after the dash'
  if (/: unknown |expected a mapping/.test(message) && /^[\w.-]+:(?![/:])[!-~]/.test(first))
    return 'no space after the colon'
  if (above !== undefined) return `too little space before it to be under ${quoteName(above)}`
  if (first !== wrong) return undefined
  return describeSlip(first, isSecret(path) || message.includes('not shown here')) ?? slipInVariables(first, env)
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
    const odd = typeof found === 'string' ? describeSlip(found, true) : undefined
    return odd === undefined ? [] : `${odd.replace(/(?<!inside)$/, ' of')} ${name}`
  })
  return slip
}
