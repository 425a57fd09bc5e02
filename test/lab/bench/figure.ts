/** One line of the table: a measured value, its baseline, and its aim. */
export interface Figure {
  readonly name: string
  /** Both with their unit. */
  readonly subject: string
  readonly floor: string
  /** The ratio of the two values, or their difference if the unit says so. */
  readonly value: number
  readonly unit: 'x' | 'bytes' | 'MB' | 'ms' | 'count'
  /** Undefined for a figure without an aim. */
  readonly aim?: { readonly atMost: number } | { readonly atLeast: number }
  /** Whether the aim is a promise to users, which `--check` enforces. */
  readonly isGuarantee?: boolean
}

/** A line for a figure that cannot be measured on this machine, with the reason. */
export interface Skipped {
  readonly name: string
  readonly skipped: string
}

/** Whether the figure reaches its aim; undefined if it has none. */
export function isMet({ value, aim }: Figure): boolean | undefined {
  if (aim === undefined) return undefined
  return 'atMost' in aim ? value <= aim.atMost : value >= aim.atLeast
}

/** The median; of two middle values, the upper one. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  return sorted[sorted.length >> 1] ?? Number.NaN
}

/** Measures the time of the work, in ms. It does not force a garbage collection first, because that would discard optimised code. */
export async function elapsedMs(work: () => unknown): Promise<number> {
  const start = process.hrtime.bigint()
  await work()
  return Number(process.hrtime.bigint() - start) / 1e6
}

/** How often a comparison runs. The rounds of the warm-up come first, and are not counted. */
export interface Rounds {
  readonly rounds: number
  readonly warmup: number
}

/** The medians of two measurements. They run in turns, so a busy machine slows both. */
export async function compare(
  subject: (round: number) => Promise<number>,
  floor: (round: number) => Promise<number>,
  { rounds, warmup }: Rounds,
): Promise<{ subject: number; floor: number }> {
  const subjects: number[] = []
  const floors: number[] = []
  for (let round = 0; round < warmup + rounds; round++) {
    floors.push(await floor(round))
    subjects.push(await subject(round))
  }
  return { subject: median(subjects.slice(warmup)), floor: median(floors.slice(warmup)) }
}

/** Compares the elapsed times of two functions, in ms. */
export async function compareMs(
  subject: (round: number) => unknown,
  floor: (round: number) => unknown,
  rounds: Rounds,
): Promise<{ subjectMs: number; floorMs: number }> {
  const timed = (work: typeof subject) => (round: number) => elapsedMs(() => work(round))
  const medians = await compare(timed(subject), timed(floor), rounds)
  return { subjectMs: medians.subject, floorMs: medians.floor }
}

/** The ratio of two durations in ms. */
export function timeFigure(name: string, { subject, floor }: { subject: number; floor: number }): Figure {
  return { name, subject: formatMs(subject), floor: formatMs(floor), value: subject / floor, unit: 'x' }
}

/** The ratio of two rates in requests per second. */
export function rateFigure(name: string, { subject, floor }: { subject: number; floor: number }): Figure {
  const format = (rate: number) => `${rate.toFixed(0)} req/s`
  return { name, subject: format(subject), floor: format(floor), value: subject / floor, unit: 'x' }
}

/** A duration as readable text. */
export function formatMs(ms: number): string {
  if (ms >= 999.5) return `${(ms / 1000).toPrecision(3)} s`
  return ms < 0.1 ? `${(ms * 1000).toPrecision(3)} us` : `${ms.toPrecision(3)} ms`
}
