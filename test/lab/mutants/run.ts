import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { accepted } from './accepted.ts'
import { raisedBounds } from './bounds.ts'
import { type Drawn, draw } from './draw.ts'
import { COMPILER, SIMULATOR } from './killers.ts'
import { measureReach, type PARTS, reaches } from './reach.ts'
import { judgeAll, type Result, ROOT, type Task, withCopy } from './workbench.ts'

const USAGE = `usage: npm run test:mutants -- [bounds | drawn | core] [options]

Puts faults into a copy of the code, one at a time, and runs the tests there until one fails.
  bounds  each input limit ten times as large, with the test that test/docs/security-claims.ts names. Every one must be found.
  drawn   one-line faults that a program makes, with the tests that run the changed code. 95% must be found.
  core    the same as drawn, only in core/.
Without a name it does bounds and drawn.

  --count N       how many faults to draw (300)
  --seed TEXT     draws other faults (1)
  --since COMMIT  draws only from functions that have changed since then
  --match TEXT    only faults whose line contains the text
  --minutes N     begins no drawn fault after this time
  --jobs N        how many at once (one for each core)

A test that does not end within several times its usual CPU time is a timeout. It counts as not found.
Ends with 1 if too many faults are not found, and with 2 if the tests fail without a fault, or a fault has no place in the code.
`
const FOUND_SHARE = 0.95

interface Named extends Task {
  readonly wrong: string
}

function readArguments() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      count: { type: 'string', default: '300' },
      seed: { type: 'string', default: '1' },
      since: { type: 'string' },
      match: { type: 'string', default: '' },
      minutes: { type: 'string', default: '600' },
      jobs: { type: 'string', default: String(availableParallelism()) },
      help: { type: 'boolean', default: false },
    },
  })
  const [part = 'all', ...more] = positionals
  if (!['core', 'bounds', 'drawn', 'all'].includes(part) || more.length > 0) {
    throw new Error(`expected core, bounds, drawn or nothing, got ${positionals.join(' ')}`)
  }
  const [count, minutes, jobs] = (['count', 'minutes', 'jobs'] as const).map((name) => {
    const number = Number(values[name])
    if (!Number.isInteger(number) || number < 1) {
      throw new Error(`expected --${name} with a number from 1 on, got ${values[name]}`)
    }
    return number
  }) as [number, number, number]
  return { ...values, part, count, minutes, jobs }
}

/** The drawn faults, each with the tests that run the changed code, the quickest first. */
async function drawnTasks(drawn: readonly Drawn[], part: keyof typeof PARTS, signal: AbortSignal) {
  const reach = await withCopy((directory) => measureReach(part, { directory, signal, log: say }))
  reach.sort((a, b) => a.cpuSeconds - b.cpuSeconds)
  return drawn.map((fault) => {
    const able = reach.filter((test) => fault.uses.some((use) => reaches(test, fault.file, use)))
    const killers = able.map(({ test, cpuSeconds }) => ({ file: test, cpuSeconds: Math.ceil(20 + 10 * cpuSeconds) }))
    return { ...fault, killers }
  })
}

function say(line: string): void {
  process.stderr.write(`${line}\n`)
}

function describeResult({ task, outcome, seconds }: Result<Named>): string {
  const how = outcome.kind === 'survived' ? 'SURVIVES' : `${outcome.kind} ${outcome.file}: ${outcome.test}`
  return `${task.wrong}\n  ${how} (${seconds.toFixed(1)} s)`
}

interface Limits {
  readonly jobs: number
  readonly until: number
  readonly signal: AbortSignal
}

async function judge<T extends Named>(tasks: readonly T[], limits: Limits): Promise<Result<T>[]> {
  let count = 0
  const onResult = (result: Result<T>) => say(`${++count}/${tasks.length} ${describeResult(result)}`)
  return await judgeAll(tasks, { ...limits, onResult })
}

/** Most faults are found by quick tests. Only the others need the slow ones, and then the compiler and the simulator. */
async function judgeDrawn(drawn: readonly Drawn[], limits: Limits): Promise<Result<Named>[]> {
  const results: Result<Named>[] = []
  let left = drawn
  for (const part of ['core', 'quick', 'slow', 'last'] as const) {
    if (left.length === 0 || performance.now() > limits.until) break
    if (part === 'core' && !left.some(({ file }) => file.startsWith('core/'))) continue
    const last = left.map((fault) => ({
      ...fault,
      killers: [COMPILER, ...(fault.file.startsWith('core/') ? SIMULATOR : [])],
    }))
    const tasks = part === 'last' ? last : await drawnTasks(left, part, limits.signal)
    const judged = await judge(tasks, limits)
    const isOver = ({ outcome }: Result<Named>) => outcome.kind !== 'survived' || part === 'last'
    results.push(...judged.filter(isOver))
    left = judged.filter((result) => !isOver(result)).map(({ task }) => task)
  }
  return results
}

/** Prints the faults that were not found, and returns whether enough were. */
function report(
  name: string,
  results: readonly Result<Named>[],
  { of, share }: { of: number; share: number },
): boolean {
  const missed = results.filter(({ outcome }) => outcome.kind !== 'failed')
  const timeouts = missed.filter(({ outcome }) => outcome.kind === 'timeout').length
  const found = results.length - missed.length
  for (const result of missed) console.log(describeResult(result))
  const untested = of > results.length ? `; no time for ${of - results.length}` : ''
  const sum = `${found} of ${results.length} faults found, ${timeouts} timeouts, ${missed.length - timeouts} survive`
  console.log(`${name}: ${sum}${untested}`)
  return found >= Math.floor(share * results.length)
}

async function main(): Promise<void> {
  const { part, help, count, seed, since, match, minutes, jobs } = readArguments()
  if (help) return void process.stdout.write(USAGE)
  const interrupted = new AbortController()
  const { signal } = interrupted
  for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => interrupted.abort())
  try {
    const verdicts: boolean[] = []
    const isChosen = ({ wrong }: { wrong: string }) => wrong.includes(match)
    if (part === 'bounds' || part === 'all') {
      const raised = raisedBounds(ROOT).filter(isChosen)
      const tasks = raised.map((fault) => ({ ...fault, killers: [{ file: fault.suite, cpuSeconds: 300 }] }))
      const results = await judge(tasks, { jobs, signal, until: Infinity })
      verdicts.push(report('bounds', results, { of: tasks.length, share: 1 }))
    }
    if (part !== 'bounds') {
      const known = new Set(accepted.map(({ wrong }) => wrong))
      const directory = part === 'core' ? 'core/' : ''
      const drawn = draw(ROOT, { count, seed, since, match, directory }).filter(({ wrong }) => !known.has(wrong))
      const results = await judgeDrawn(drawn, { jobs, signal, until: performance.now() + minutes * 60_000 })
      verdicts.push(report('drawn', results, { of: drawn.length, share: FOUND_SHARE }))
    }
    if (verdicts.includes(false)) process.exitCode = 1
  } catch (error) {
    if (!signal.aborted) throw error
    say('interrupted')
    process.exitCode = 130
  }
}

try {
  await main()
} catch (error) {
  say(error instanceof Error ? error.message : String(error))
  process.exitCode = 2
}
