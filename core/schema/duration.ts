import * as z from 'zod/mini'
import type { ConfigPath, OwnSentence } from './errors.ts'

const UNITS: Record<string, number> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 }
const DURATION = /^(\d+(?:\.\d+)?)(ms|s|m|h)$/
const INTERVAL = /^(never|\d+(\.\d+)?(ms|s|m|h))$/
// A bare number is seconds to some readers and milliseconds to others.
const BARE = /^\d+(\.\d+)?$/
const EXPECTED = 'expected a duration like 250ms, 5s, 2m or 1h'
// The schemas that read a plain number as ms.
const takingNumbers = new WeakSet()

/** Parses `250ms`, `5s`, `2m` or `1h` into ms; undefined for anything else. */
export function parseDuration(text: string): number | undefined {
  const [, amount = '', unit = ''] = DURATION.exec(text) ?? []
  const scale = UNITS[unit]
  return scale === undefined ? undefined : Number(amount) * scale
}

/** A duration in the config; a number of ms after parsing. */
export const durationSchema = written(DURATION, EXPECTED, 0)

/** Makes the schema of a duration that is at least `least`; a number of ms after parsing. */
export function durationFrom(least: string) {
  const leastMs = msOf(least)
  return written(DURATION, EXPECTED, leastMs).check(z.gte(leastMs, { error: `expected at least ${least}` }))
}

/** A timeout, in ms after parsing. 0 is refused: it would leave no time at all, and does not mean "no limit". */
export const timeoutSchema = durationFrom('1ms')

/**
 * How often something is queried, in ms after parsing: at least 100 ms. `never` becomes 0. A written 0 is refused, since it could mean "all
 * the time" or "never".
 */
export const intervalSchema = written(
  INTERVAL,
  `${EXPECTED}, or never`,
  100,
  z.refine((text) => text === 'never' || msOf(text) >= 100, { error: 'expected at least 100ms, or never' }),
)

/** Returns what is wrong with a text that is not a duration: `5 has no unit: 5s or 5ms?`. */
export function durationMistake(text: string): string {
  return BARE.test(text) ? noUnit(text) : `${EXPECTED}, got ${JSON.stringify(text)}`
}

/**
 * Makes the schema of a text that means a time. A plain number counts as ms, because configs of the first release have some. Below
 * `leastMs` it was probably meant as seconds, and is refused.
 */
function written(form: RegExp, expected: string, leastMs: number, ...checks: z.core.$ZodCheck<string>[]) {
  const withUnit = z
    .transform((given) => (typeof given === 'number' && given >= leastMs ? `${given}ms` : given))
    .check(
      z.refine((given) => typeof given === 'object' || !BARE.test(given as string), {
        error: ({ input }) => noUnit(input),
        params: { explain: noUnit } satisfies OwnSentence,
      }),
    )
  takingNumbers.add(withUnit)
  const text = z.string(expected).check(z.regex(form, expected), ...checks)
  return z.pipe(withUnit, z.pipe(text, z.transform(msOf)))
}

/** The schemas inside a schema of zod. Each kind of schema has some of them. */
interface InnerSchemas {
  readonly shape?: Readonly<Record<string, unknown>>
  readonly options?: readonly unknown[]
  readonly innerType?: unknown
  readonly in?: unknown
  readonly out?: unknown
  readonly element?: unknown
  readonly valueType?: unknown
}

/**
 * Lists the durations in `value` that are plain numbers, except 0, which is the same in each unit. It follows the schema, because a key does not
 * tell: the `ttl` of `gossip` counts hops, and a parameter of a query may be called `timeout`.
 */
export function bareDurations(schema: unknown, value: unknown, path: ConfigPath = []): ConfigPath[] {
  const def = (schema as z.core.$ZodType | undefined)?._zod?.def as InnerSchemas | undefined
  if (!def || !value || typeof value === 'string') return []
  if (takingNumbers.has(schema as object)) return typeof value === 'number' ? [path] : []
  const { shape, element, valueType = element, options = [def.innerType, def.in, def.out] } = def
  if (!shape && !valueType) return options.flatMap((each) => bareDurations(each, value, path))
  return Object.entries(value).flatMap(([key, entry]) =>
    bareDurations(valueType ?? shape?.[key], entry, [...path, element ? Number(key) : key]),
  )
}

function noUnit(written: unknown): string {
  const amount = String(written)
  return `${amount} has no unit: ${amount}s or ${amount}ms?`
}

/** Converts a text that a schema has accepted to ms. Only `never` is not a duration: it becomes 0. */
function msOf(text: string): number {
  return parseDuration(text) ?? 0
}

/** Writes how long something takes or is ago, in the largest unit that fits: `12 s`, `5 min`, `3 h` or `2 d`. */
export function describeDuration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000))
  if (seconds < 120) return `${seconds} s`
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`
  return seconds < 172_800 ? `${Math.round(seconds / 3_600)} h` : `${Math.round(seconds / 86_400)} d`
}
