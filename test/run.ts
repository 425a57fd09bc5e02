// The runner behind `npm test` and its siblings: node test/run.ts STEP... [--full]
// It runs the steps in order, and stops at the first that fails.
import { spawnSync } from 'node:child_process'
import { globSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { parseArgs } from 'node:util'
import { FULL_ONLY, UNIT_TESTS } from './support/suites.ts'

type Command = readonly [title: string, program: string, ...args: string[]]

const ROOT = join(import.meta.dirname, '..')
const WORLD_TESTS = 'test/**/*.world.test.ts'

const { values, positionals } = parseArgs({ options: { full: { type: 'boolean' } }, allowPositionals: true })
const isFull = values.full ?? process.env.FULL === '1'

const STEPS: Readonly<Record<string, () => readonly Command[]>> = {
  check: () => [
    ['Checking types', 'tsc', '--singleThreaded'],
    ['Checking that the core needs no runtime', 'tsc', '--singleThreaded', '-p', 'core'],
    ['Linting', 'oxlint', '--type-aware', '--ignore-pattern', '/infra'],
    ['Linting infra', 'oxlint', '--type-aware', 'infra'],
    ['Checking the format', 'biome', 'format', '.'],
  ],
  format: () => [['Formatting', 'biome', 'format', '--write', '.']],
  units: () => [quickTests(testFiles('test/units/*.test.ts', []))],
  quick: () => [quickTests(testFiles('test/**/*.test.ts', [WORLD_TESTS, UNIT_TESTS]))],
  world: () => [worldTests(testFiles(WORLD_TESTS, isFull ? [] : FULL_ONLY))],
}

function testFiles(pattern: string, except: readonly string[]): string[] {
  return globSync(pattern, { cwd: ROOT, exclude: ['**/node_modules', ...except] })
}

function quickTests(files: readonly string[]): Command {
  return nodeTest('Running the tests', [
    '--import=./test/support/dead-end.ts',
    '--test-concurrency=3',
    '--test-timeout=600000',
    ...files,
  ])
}

function worldTests(files: readonly string[]): Command {
  // Many of these files wait for real programs most of the time, so two cores can run four.
  return nodeTest('Running the tests with real programs', ['--test-concurrency=4', '--test-timeout=3600000', ...files])
}

function nodeTest(title: string, args: readonly string[]): Command {
  const imports = ['compile-cache.js', 'whole-output.ts'].map((file) => `--import=./test/support/${file}`)
  return [
    title,
    process.execPath,
    '--test',
    ...imports,
    '--test-reporter=./test/support/reporter.ts',
    '--test-force-exit',
    ...args,
  ]
}

// The root's node_modules/.bin may have a `node` too, but the tests must start the one that runs them.
const tools = [dirname(process.execPath), join(ROOT, 'test/node_modules/.bin'), join(ROOT, 'node_modules/.bin')]
const env = { ...process.env, PATH: [...tools, process.env.PATH].join(delimiter), FULL: isFull ? '1' : '' }

for (const name of positionals) {
  const step = STEPS[name]
  if (step === undefined) {
    console.error(`Unknown step "${name}". To run one test file, use: node --test ${name}`)
    process.exit(2)
  }
  for (const [title, program, ...args] of step()) {
    console.log(`${title}...`)
    const { status, error } = spawnSync(program, args, { cwd: ROOT, env, stdio: 'inherit' })
    if (error !== undefined) throw error
    if (status !== 0) process.exit(status ?? 1)
  }
}
