import { configError } from '../schema/errors.ts'
import type { ConfigOrigin } from './text/interpolation.ts'

/** Parses the `ROLLCALL_CONFIG` variable. Throws `config` if it is not JSON. The parser's message is dropped, because it may quote a secret. */
export function readConfigVariable({ file, env: { ROLLCALL_CONFIG: text } }: ConfigOrigin): unknown {
  const invalid = (problem: string) =>
    configError(file, [], `ROLLCALL_CONFIG ${problem}. Set it to the config as a JSON string.`)
  if (typeof text !== 'string') throw invalid(text === undefined ? 'is not set' : 'is not a string')
  try {
    return JSON.parse(text.trim())
  } catch (error) {
    const [position] = /\(line \d+ column \d+\)$/.exec(String(error)) ?? []
    throw invalid(position === undefined ? 'is not valid JSON' : `is not valid JSON ${position}`)
  }
}
