// Measures where the time of a run goes. The tests are limited by CPU time, and the elapsed time of a file depends on
// what runs beside it, so both are reported.
import { appendFileSync, existsSync, readFileSync } from 'node:fs'

/** The time that a step or a test file has taken, in seconds. */
export interface Time {
  readonly name: string
  readonly elapsed: number
  readonly cpu: number
}

const STAT = '/proc/self/stat'
const TICKS_PER_SECOND = 100
const SLOWEST = 20

/** The CPU time of this process. On Linux, it includes that of all programs whose end the process has awaited. */
export function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  // Fields 16 and 17 of proc_pid_stat(5). The second field is a name in parentheses, and may have spaces.
  const children = existsSync(STAT) ? readFileSync(STAT, 'utf8').split(') ').at(-1).split(' ').slice(13, 15) : []
  return children.reduce((sum, ticks) => sum + Number(ticks) / TICKS_PER_SECOND, (user + system) / 1e6)
}

/** Returns a function that gives the time since this call. */
export function startTiming(name: string): () => Time {
  const [startedAt, cpuBefore] = [process.uptime(), cpuSeconds()]
  return () => ({ name, elapsed: process.uptime() - startedAt, cpu: cpuSeconds() - cpuBefore })
}

/** Passes the time of a test file to the runner, if one has started this process. */
export function recordTime(time: Time): void {
  if (process.env.TEST_TIMES) appendFileSync(process.env.TEST_TIMES, `${JSON.stringify(time)}\n`)
}

/** The time of a step, and below it the files with the most CPU time among those that were recorded in `record`. */
export function describeStep(step: Time, record: string): string[] {
  const lines = existsSync(record) ? readFileSync(record, 'utf8').trim().split('\n') : []
  const files = lines.map((line): Time => JSON.parse(line)).toSorted((a, b) => b.cpu - a.cpu)
  return [rowOf(step, ''), ...files.slice(0, SLOWEST).map((file) => rowOf(file, '  '))]
}

/** The first line of the table. .ci/run looks for it. */
export const TIMES_HEADING = `  elapsed        CPU  step, and its ${SLOWEST} slowest files`

function rowOf({ name, elapsed, cpu }: Time, indent: string): string {
  const seconds = [elapsed, cpu].map((value) => `${value.toFixed(1)} s`.padStart(9))
  return `${seconds.join('  ')}  ${indent}${name}`
}
