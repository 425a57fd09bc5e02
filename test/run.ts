// The runner behind `npm test` and its siblings: node test/run.ts STEP... [--full] [--part PART]
// It runs the steps in order, and stops at the first that fails. It ends with their times and the totals.
import { spawnSync } from 'node:child_process'
import { globSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join, matchesGlob } from 'node:path'
import { parseArgs } from 'node:util'
import { pack } from './package/installed.ts'
import { type Queue, runQueues } from './support/queues.ts'
import { totals } from './support/reporter.ts'
import {
  BACKGROUND,
  CPU_BOUND,
  FULL_ONLY,
  GUARANTEES,
  LAST_IN_FULL_RUN,
  OWN_PROCESS,
  PARTS,
  START_FIRST,
  UNIT_TESTS,
} from './support/suites.ts'
import { describeStep, startTiming, TIMES_HEADING } from './support/times.ts'

const ROOT = join(import.meta.dirname, '..')
const UNIT_FILES = ['test/units/*.test.ts', ...OWN_PROCESS]
const WORLD_TESTS = 'test/**/*.world.test.ts'
const QUICK_TIMEOUT_MS = 600_000
const WORLD_TIMEOUT_MS = 3_600_000

const { values, positionals } = parseArgs({
  options: { full: { type: 'boolean' }, part: { type: 'string' } },
  allowPositionals: true,
})
const isFull = values.full ?? process.env.FULL === '1'

/** Each step returns whether it has passed. */
const STEPS: Readonly<Record<string, () => boolean | Promise<boolean>>> = {
  check: () =>
    runTool('Checking types', 'tsc', '--singleThreaded') &&
    runTool('Checking that the core needs no runtime', 'tsc', '--singleThreaded', '-p', 'core') &&
    runTool('Linting', 'oxlint', '--type-aware', '--ignore-pattern', '/infra') &&
    runTool('Linting infra', 'oxlint', '--type-aware', 'infra') &&
    runTool('Checking the format', 'biome', 'format', '.'),
  format: () => runTool('Formatting', 'biome', 'format', '--write', '.'),
  units: runUnitTests,
  slow: runSlowTests,
  world: runWorldTests,
}

function runTool(title: string, program: string, ...args: string[]): boolean {
  console.log(`${title}...`)
  const { status, error } = spawnSync(program, args, { stdio: 'inherit' })
  if (error !== undefined) throw error
  return status === 0
}

/** The matching files that this run has, in the order in which they start. */
function testFiles(patterns: readonly string[], except: readonly string[] = []): string[] {
  const files = globSync(patterns, { exclude: ['**/node_modules'] }).toSorted()
  const excluded = new Set(globSync([...except, ...(isFull ? [] : FULL_ONLY)], { exclude: ['**/node_modules'] }))
  const first = START_FIRST.flatMap((pattern) => globSync(pattern).toSorted()).filter((file) => files.includes(file))
  return [...new Set([...first, ...files])].filter((file) => !excluded.has(file))
}

function partOf(file: string): string {
  return Object.keys(PARTS).find((part) => matchesGlob(file, PARTS[part]))
}

function runUnitTests(): Promise<boolean> {
  console.log('Running the unit tests and the end-to-end test...')
  // In processes that end so soon, V8's last optimizing compiler takes more CPU time than it saves.
  return runQuickTests(testFiles(UNIT_FILES), ['--no-turbofan', '--min-semi-space-size=32', '--max-semi-space-size=32'])
}

async function runSlowTests(): Promise<boolean> {
  await useBundledCommand()
  console.log('Running the slower tests...')
  return await runQuickTests(testFiles(['test/**/*.test.ts'], [WORLD_TESTS, UNIT_TESTS, ...UNIT_FILES]))
}

function runQuickTests(files: readonly string[], flags: readonly string[] = []): Promise<boolean> {
  return runQueues([[{ files, concurrency: 4, imports: ['dead-end.ts'], flags }]], QUICK_TIMEOUT_MS)
}

/** The tests start the command thousands of times, and its bundle starts in a third of the time. */
async function useBundledCommand(): Promise<void> {
  console.log('Packing the package...')
  process.env.BUILT_CLI = (await pack()).cli
}

async function runWorldTests(): Promise<boolean> {
  await useBundledCommand()
  console.log('Running the tests with real programs...')
  const last = isFull ? LAST_IN_FULL_RUN : []
  const queues = [
    // These wait for real programs most of the time, so two cores can run four.
    { files: testFiles([WORLD_TESTS], [...GUARANTEES, ...CPU_BOUND, ...BACKGROUND, ...last]), concurrency: 4 },
    { files: testFiles(GUARANTEES), concurrency: 1 },
    { files: testFiles(CPU_BOUND), concurrency: 2 },
    { files: testFiles(BACKGROUND), concurrency: 2, imports: ['low-priority.ts'] },
  ]
  const stages = [queues, [{ files: testFiles(last), concurrency: 1 }]]
  if (values.part === undefined && !isFull) return await runQueues(stages, WORLD_TIMEOUT_MS)
  // The parts of the full run take turns, so each has the same load as on a machine of its own.
  const parts = values.part === undefined ? Object.keys(PARTS) : [values.part]
  const inTurn = parts.flatMap((part) => stages.map((stage) => limitTo(part, stage)))
  return await runQueues(inTurn, WORLD_TIMEOUT_MS)
}

function limitTo(part: string, queues: readonly Queue[]): Queue[] {
  return queues.map((queue) => ({ ...queue, files: queue.files.filter((file) => partOf(file) === part) }))
}

// The root's node_modules/.bin may have a `node` too, but the tests must start the one that runs them.
const tools = [dirname(process.execPath), join(ROOT, 'test/node_modules/.bin'), join(ROOT, 'node_modules/.bin')]
process.env.PATH = [...tools, process.env.PATH].join(delimiter)
process.env.FULL = isFull ? '1' : ''
process.chdir(ROOT)

if (values.part !== undefined && !Object.hasOwn(PARTS, values.part)) {
  console.error(`Unknown part "${values.part}". The parts are: ${Object.keys(PARTS).join(', ')}`)
  process.exit(2)
}

const unknown = positionals.find((name) => !Object.hasOwn(STEPS, name))
if (unknown !== undefined) {
  console.error(`Unknown step "${unknown}". To run one test file, use: node --test ${unknown}`)
  process.exit(2)
}

const records = mkdtempDisposableSync(join(tmpdir(), 'rollcall-times-'))
process.once('exit', () => records.remove())
const times: string[] = []
for (const name of positionals) {
  process.env.TEST_TIMES = join(records.path, name)
  const timeOfStep = startTiming(name)
  const hasPassed = await STEPS[name]()
  times.push(...describeStep(timeOfStep(), process.env.TEST_TIMES))
  if (!hasPassed) {
    // process.exit() could truncate the report in a pipe.
    process.exitCode = 1
    break
  }
}
console.log(['', TIMES_HEADING, ...times].join('\n'))
if (totals()) console.log(`\n${totals()}`)
