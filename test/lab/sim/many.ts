import { randomInt } from 'node:crypto'
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { describeError } from '../../../core/common/error.ts'
import { runSeeds } from './workers.ts'
import { seedOf, wholeNumber } from './flags.ts'
import type { SeedRun } from './seed-run.ts'
import { replayOf, sizeOf } from './size.ts'
import { createTotals, MOST_EXEMPT } from './totals.ts'

const USAGE = `usage: npm run sim:many -- [--seeds 10000] [--from N] [--cores N] [--controller]

Runs a random scenario for each seed, on all cores and with the real loop of the agent, and checks the invariants (a) to (u) of
test/lab/sim/invariants/. Without --from, the first seed is random; it is printed. --controller: one or two controllers connect the nodes,
which have no agents.
10000 seeds are more than 100,000 node-hours. A mesh has 3 to 20 nodes, or 50 in one seed of 100, and runs for 0.5 to 2.5 hours. One seed
of 20 polls every 5 s, another one every 5 min, and the others every 30 s.
A source may be wrong for longer than a threshold in docs/removal.md. The members that this costs are no violation. The command prints
which thresholds were exceeded, for how long, and how many members each of them cost.
The exit code is 1 if an invariant is violated (the command that runs the seed again is printed), or if more than 20% of the time is exempt.
Ctrl-C stops the run and prints the results so far.
`
const PROGRESS_MS = 30_000
// A short seed is easier to write down.
const SEED_LIMIT = 1_000_000_000
// It takes minutes to shrink a scenario, and three explained violations are enough to begin with.
const EXPLAINED = 3

interface Given {
  readonly from: number
  readonly count: number
  readonly cores: number
  readonly isControlled: boolean
  readonly help: boolean
}

async function main(): Promise<number> {
  const given = readArguments()
  if (given instanceof Error) {
    process.stderr.write(`${given.message}\n\n${USAGE}`)
    return 2
  }
  if (given.help) {
    process.stdout.write(USAGE)
    return 0
  }
  return await runMany(given)
}

function readArguments(): Given | Error {
  try {
    const { values } = parseArgs({
      options: {
        seeds: { type: 'string', default: '10000' },
        from: { type: 'string', default: String(randomInt(SEED_LIMIT)) },
        cores: { type: 'string', default: String(availableParallelism()) },
        controller: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
    })
    const count = wholeNumber('seeds', values.seeds, { least: 1, most: 10_000_000 })
    const cores = wholeNumber('cores', values.cores, { least: 1, most: 1_024 })
    const { controller: isControlled, help } = values
    return { from: seedOf('from', values.from), count, cores, isControlled, help }
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error))
  }
}

async function runMany({ from, count, cores, isControlled }: Given): Promise<number> {
  const begun = performance.now()
  const stopped = new AbortController()
  const totals = createTotals(from)
  const range = `${from} to ${from + count - 1}`
  let violations = 0

  function note(run: SeedRun): void {
    totals.add(run)
    for (const violation of run.violations) reportViolation(run.seed, violation)
    for (const explanation of run.explanations) console.log(explanation)
  }

  function reportViolation(seed: number, what: string): void {
    violations++
    console.log(`VIOLATION with seed ${seed}: ${what}\n  ${replayOf(seed, sizeOf(seed, isControlled))}`)
  }

  function elapsed(): string {
    const seconds = Math.round((performance.now() - begun) / 1_000)
    return `${Math.floor(seconds / 60)} min ${seconds % 60} s`
  }

  function showProgress(): void {
    const done = totals.done()
    const remainingMs = ((performance.now() - begun) / done) * (count - done)
    const left = done === 0 ? '' : `, ${Math.ceil(remainingMs / 60_000)} min left`
    console.log(
      `${elapsed()}: ${done} of ${count} seeds, ${totals.nodeHours()} node-hours, ${violations} violations${left}`,
    )
  }

  const flags = `--seeds ${count} --from ${from}${isControlled ? ' --controller' : ''}`
  console.log(`seeds ${range}, ${cores} at a time (again: npm run sim:many -- ${flags})`)
  const stop = () => stopped.abort()
  const progress = setInterval(showProgress, PROGRESS_MS)
  // A second Ctrl-C stops the process at once.
  process.once('SIGINT', stop).once('SIGTERM', stop)
  await runSeeds({
    from,
    count,
    cores,
    isControlled,
    signal: stopped.signal,
    explains: () => violations < EXPLAINED,
    onRun: note,
    onCrash: (seed, error) => reportViolation(seed, `its thread has stopped: ${describeError(error).message}`),
  })
  clearInterval(progress)
  process.off('SIGINT', stop).off('SIGTERM', stop)

  const isWhole = totals.done() === count
  console.log(`\n${isWhole ? 'all' : `only ${totals.done()}`} of the ${count} seeds ${range}`)
  for (const line of totals.summary()) console.log(line)
  console.log(`violations: ${violations}`)
  const isExcused = totals.exemptShare() > MOST_EXEMPT
  if (isExcused)
    console.log(`expected at most ${100 * MOST_EXEMPT}% of the node-hours to be exempt: draw shorter faults`)
  console.log(`took ${elapsed()} on ${cores} cores`)
  if (isWhole) console.log(`hash ${totals.hash()} of the hashes of all seeds, in their order`)
  if (violations > 0 || isExcused) return 1
  return isWhole ? 0 : 130
}

process.exitCode = await main()
