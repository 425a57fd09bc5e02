// Durations are written with a unit (`250ms`, `5s`, `2m`, `1h`) and are numbers of ms after parsing.
import * as z from 'zod/mini'
import type { IssueParams } from './errors.ts'

const UNITS: Record<string, number> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 }
const DURATION = /^(\d+(?:\.\d+)?)(ms|s|m|h)$/
const INTERVAL = /^(never|\d+(\.\d+)?(ms|s|m|h))$/
// A number without a unit is ambiguous: some readers assume seconds, others milliseconds.
const BARE = /^\d+(\.\d+)?$/
const EXPECTED = 'expected a duration like 250ms, 5s, 2m or 1h'

/** Parses `250ms`, `5s`, `2m` or `1h` into ms; undefined for anything else. */
export function parseDuration(text: string): number | undefined {
  const [, amount = '', unit = ''] = DURATION.exec(text) ?? []
  const scale = UNITS[unit]
  return scale === undefined ? undefined : Number(amount) * scale
}

/** A duration in the config; a number of ms after parsing. */
export const durationSchema = durationString(DURATION, EXPECTED)

/** Creates the schema of a duration of at least `minimum`; a number of ms after parsing. */
export function durationFrom(minimum: string) {
  const minMs = msOf(minimum)
  return durationString(DURATION, EXPECTED).check(z.gte(minMs, { error: `expected at least ${minimum}` }))
}

/** A timeout, in ms after parsing. 0 is rejected: it would leave no time at all, and does not mean "no limit". */
export const timeoutSchema = durationFrom('1ms')

/**
 * A polling interval, in ms after parsing: at least 100 ms. `never` becomes 0. A literal 0 is rejected, since it could mean "continuously" or
 * "never".
 */
export const intervalSchema = durationString(
  INTERVAL,
  `${EXPECTED}, or never`,
  z.refine((text) => text === 'never' || msOf(text) >= 100, { error: 'expected at least 100ms, or never' }),
)

/** Explains why a string is not a duration: `5 has no unit: 5s or 5ms?`. */
export function durationProblem(text: string): string {
  return BARE.test(text) ? noUnit(text) : `${EXPECTED}, got ${JSON.stringify(text)}`
}

/** Creates the schema of a duration string. Only 0 needs no unit, because it is the same in all. */
function durationString(form: RegExp, expected: string, ...checks: z.core.$ZodCheck<string>[]) {
  const withUnit = z
    .transform((given) => (given === 0 ? '0ms' : given))
    .check(
      z.refine((given) => typeof given === 'object' || !BARE.test(given as string), {
        error: ({ input }) => noUnit(input),
        params: { explain: noUnit } satisfies IssueParams,
      }),
    )
  const text = z.string(expected).check(z.regex(form, expected), ...checks)
  return z.pipe(withUnit, z.pipe(text, z.transform(msOf)))
}

function noUnit(raw: unknown): string {
  const amount = String(raw)
  return `${amount} has no unit: ${amount}s or ${amount}ms?`
}

/** Converts a string that a schema has accepted to ms. Only `never` is not a duration: it becomes 0. */
function msOf(text: string): number {
  return parseDuration(text) ?? 0
}

/** Formats a duration or an age in the largest unit that fits: `12 s`, `5 min`, `3 h` or `2 d`. */
export function describeDuration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000))
  if (seconds < 120) return `${seconds} s`
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`
  return seconds < 172_800 ? `${Math.round(seconds / 3_600)} h` : `${Math.round(seconds / 86_400)} d`
}
