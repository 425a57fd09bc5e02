import { hash32 } from '../../../core/common/hash.ts'

/** A log of everything that happened in a run: its last lines, and a hash of all lines. */
export interface RunLog {
  note(line: string): void
  /** The hash of all lines so far, as 16 hexadecimal digits. Equal runs have equal hashes, in any process. */
  hash(): string
  /** The number of lines so far. */
  length(): number
  /** The last lines, at most `count`. */
  tail(count: number): readonly string[]
}

const KEPT = 2_000

/** Creates an empty log. `now` gives the time at the beginning of each line. */
export function createRunLog(now: () => number): RunLog {
  const kept: string[] = []
  let [high, low] = [0x811c9dc5, 0x9e3779b9]
  let count = 0
  return {
    note(text) {
      const line = `${clockText(now())} ${text}`
      high = hash32(line, high)
      low = hash32(line, low)
      count++
      kept.push(line)
      if (kept.length > 2 * KEPT) kept.splice(0, KEPT)
    },
    hash: () => [high, low].map((half) => half.toString(16).padStart(8, '0')).join(''),
    length: () => count,
    tail: (wanted) => kept.slice(-wanted),
  }
}

/** Formats a time of a run as hours:minutes:seconds.milliseconds. */
export function clockText(ms: number): string {
  const two = (value: number) => String(Math.floor(value)).padStart(2, '0')
  const thousandths = String(Math.floor(ms % 1_000)).padStart(3, '0')
  return `${two(ms / 3_600_000)}:${two((ms / 60_000) % 60)}:${two((ms / 1_000) % 60)}.${thousandths}`
}
