import { createHash } from 'node:crypto'
import { globSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { runKiller } from './killers.ts'
import { ROOT } from './workbench.ts'

/** A part of a file, and whether it ran. The innermost one counts. */
type Range = readonly [start: number, end: number, hasRun: 0 | 1]

/** What one test file runs of the project, also in the processes that it starts. */
export interface Reach {
  readonly test: string
  readonly cpuSeconds: number
  /** By file: its hash when the test ran, and its ranges in each process that did something else there. */
  readonly files: Readonly<Record<string, { readonly hash: string; readonly processes: readonly (readonly Range[])[] }>>
}

interface V8Coverage {
  readonly result: readonly {
    readonly url: string
    readonly functions: readonly {
      readonly ranges: readonly { startOffset: number; endOffset: number; count: number }[]
    }[]
  }[]
}

/**
 * The test files in parts, the cheapest first. Those of the build run the code of the package, which is the same. Only
 * tests with a real PostgreSQL run the code for it, and only one with a collector that for OpenTelemetry.
 */
export const PARTS = {
  core: 'test/core/**/!(*.slow|*.world).test.ts',
  quick: 'test/{runtime,beam,sources,clients,functions,agent,cli}/**/!(*.slow|*.world).test.ts',
  slow: 'test/{{sources,functions,agent,cli}/**/*.slow,{core,beam,functions,agent,cli}/**/!(build|peers-faults).world,contract/!(generated-requests.world),peers/{postgres,otlp}/*.world}.test.ts',
} as const

const CACHE = join(ROOT, 'node_modules/.cache/rollcall-reach-by-process')

/**
 * Runs each test file of a part once without a fault, and notes which code it runs. A test whose files have not changed since the last time is not
 * run again. Throws if a test fails.
 */
export async function measureReach(
  part: keyof typeof PARTS,
  { directory, signal, log }: { directory: string; signal: AbortSignal; log: (line: string) => void },
): Promise<Reach[]> {
  await mkdir(CACHE, { recursive: true })
  const reaches: Reach[] = []
  const tests = globSync(PARTS[part], { cwd: directory }).toSorted()
  for (const test of tests) {
    const cached = join(CACHE, `${test.replaceAll('/', '-')}.json`)
    const before = await readFile(cached, 'utf8').then(
      (text) => JSON.parse(text) as Reach,
      () => undefined,
    )
    const isFresh = before !== undefined && (await isUnchanged(before, directory))
    const reach = isFresh ? before : await runWithCoverage(test, directory, signal)
    if (!isFresh) {
      log(`${test}: ${reach.cpuSeconds.toFixed(1)} s`)
      await writeFile(cached, JSON.stringify(reach))
    }
    reaches.push(reach)
  }
  return reaches
}

/** Whether a test runs the code at this position. */
export function reaches({ files }: Reach, file: string, position: number): boolean {
  return (files[file]?.processes ?? []).some((ranges) => {
    const around = ranges.filter(([start, end]) => start <= position && position < end)
    const sizes = around.map(([start, end]) => end - start)
    const innermost = Math.min(...sizes)
    return around.some(([, , hasRun], index) => hasRun === 1 && sizes[index] === innermost)
  })
}

async function isUnchanged({ files }: Reach, directory: string): Promise<boolean> {
  const pairs = await Promise.all(
    Object.entries(files).map(async ([file, { hash }]) => [hash, await hashOf(join(directory, file))]),
  )
  return pairs.every(([before, now]) => before === now)
}

async function hashOf(path: string): Promise<string> {
  const text = await readFile(path, 'utf8').catch(() => '')
  return createHash('sha256').update(text).digest('hex').slice(0, 16)
}

async function runWithCoverage(test: string, directory: string, signal: AbortSignal): Promise<Reach> {
  const coverage = await mkdtemp(join(tmpdir(), 'rollcall-coverage-'))
  try {
    const env = { ...process.env, NODE_V8_COVERAGE: coverage, NODE_COMPILE_CACHE: '' }
    const outcome = await runKiller({ file: test, cpuSeconds: 600 }, { directory, signal, env })
    if (outcome.kind !== 'passed') {
      throw new Error(`expected tests that pass without a fault, got ${outcome.file}: ${outcome.test}`)
    }
    const processes = new Map<string, Map<string, Range[]>>()
    for (const name of await readdir(coverage)) {
      const { result } = JSON.parse(await readFile(join(coverage, name), 'utf8')) as V8Coverage
      for (const { url, functions } of result) {
        const file = url.startsWith('file:') ? fileURLToPath(url).slice(directory.length + 1) : ''
        if (!url.startsWith(`file://${directory}/`) || file.startsWith('node_modules/')) continue
        const found = functions.flatMap((called) => called.ranges)
        const ranges = found.map(
          ({ startOffset, endOffset, count }): Range => [startOffset, endOffset, count > 0 ? 1 : 0],
        )
        const known = processes.get(file) ?? new Map<string, Range[]>()
        processes.set(file, known)
        if (!file.startsWith('test/')) known.set(JSON.stringify(ranges), ranges)
      }
    }
    const files = await Promise.all(
      [...processes].map(async ([file, known]) => [
        file,
        { hash: await hashOf(join(directory, file)), processes: [...known.values()] },
      ]),
    )
    return { test, cpuSeconds: outcome.cpuSeconds, files: Object.fromEntries(files) }
  } finally {
    await rm(coverage, { recursive: true, force: true })
  }
}
