import { parseDuration } from '../../../core/schema/duration.ts'

/** Parses a whole number from `least` to `most`. The error names the flag. */
export function wholeNumber(flag: string, text: string, { least, most }: { least: number; most: number }): number {
  const value = /^\d+$/.test(text) ? Number(text) : NaN
  if (value >= least && value <= most) return value
  throw new RangeError(`expected --${flag} to be a whole number from ${least} to ${most}, got ${text}`)
}

/** Parses a seed. The limit keeps the seeds after it exact. */
export function seedOf(flag: string, text: string): number {
  return wholeNumber(flag, text, { least: 0, most: 1e15 })
}

/** Parses hours above 0, with decimals. The error names the flag. */
export function hoursOf(flag: string, text: string): number {
  const value = /^\d+(\.\d+)?$/.test(text) ? Number(text) : NaN
  if (value > 0) return value
  throw new RangeError(`expected --${flag} to be hours above 0, like 24 or 0.5, got ${text}`)
}

/** Parses a duration above 0, such as `30s`, or a number of ms. Returns ms. The error names the flag. */
export function durationOf(flag: string, text: string): number {
  const value = /^\d+$/.test(text) ? Number(text) : parseDuration(text)
  if (value !== undefined && value > 0) return value
  throw new RangeError(`expected --${flag} to be a duration above 0, like 5s or 30000 (ms), got ${text}`)
}
