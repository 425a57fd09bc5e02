import { configError } from '../../core/schema/errors.ts'
import type { ConfigOrigin } from '../../core/config/text/interpolation.ts'

/** Parses `ROLLCALL_CONFIG` of these variables. Throws `config` if it is no JSON, without the parser's error, which may quote a secret. */
export function readConfigVariable({ file, env: { ROLLCALL_CONFIG: text } }: ConfigOrigin): unknown {
  const wrong = (got: string) => configError(file, [], `expected the config as JSON in ROLLCALL_CONFIG, got ${got}`)
  if (typeof text !== 'string') throw wrong(text === undefined ? 'no such variable' : 'a value that is no text')
  try {
    return JSON.parse(text.trim())
  } catch (error) {
    const [, place] = /\((line \d+ column \d+)\)$/.exec(String(error)) ?? []
    throw wrong(place === undefined ? 'something that does not parse' : `a mistake in its ${place}`)
  }
}
