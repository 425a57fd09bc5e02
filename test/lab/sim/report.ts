import { readFile, writeFile } from 'node:fs/promises'
import { type Cell, chart } from './chart.ts'
import { algorithms } from './algorithms/all.ts'
import { invariants } from './invariants/all.ts'
import { runMeasured } from './run-measured.ts'
import type { Metrics } from './metrics.ts'
import { reasons } from './reasons.ts'
import type { Scenario } from './scenario.ts'
import { failures } from './scenarios/failures.ts'
import { libclusterFaults } from './scenarios/libcluster.ts'
import { operator, prices } from './scenarios/operator.ts'

const SEED = 1
const DOCUMENT = 'test/lab/sim/README.md'
const PICTURE = 'test/lab/sim/simulation.svg'

interface Row {
  readonly scenario: Scenario
  /** In the order of the contenders. */
  readonly metrics: readonly Metrics[]
}

interface Measure {
  readonly key: keyof Metrics
  readonly title: string
  readonly about: string
  readonly show: (value: number) => string
}

const plain = (value: number) => String(value)
const seconds = (ms: number) => (ms === Infinity ? 'never' : `${ms / 1_000} s`)
const measures: readonly Measure[] = [
  {
    key: 'wrongCuts',
    title: 'Wrong cuts',
    about:
      'connections that a decision ended, directly or as a consequence, though both nodes ran, were listed and could reach each other',
    show: plain,
  },
  {
    key: 'wrongMeshMs',
    title: 'Time with a wrong mesh',
    about: 'for how long a connection was missing that was possible, or stood though one of its nodes was not listed',
    show: seconds,
  },
  {
    key: 'convergeMs',
    title: 'Time to converge',
    about: 'from the end of the last fault until the mesh was right and stayed so; never: not by the end of the run',
    show: seconds,
  },
  { key: 'dials', title: 'Dials', about: 'all dials of all agents', show: plain },
  {
    key: 'deadDialled',
    title: 'Dead nodes still dialled',
    about: 'dead nodes that no source lists, and that were still dialled in the last two minutes of the run',
    show: plain,
  },
]

const names = algorithms.map(({ name }) => name)
const rows = await runAll([...failures, ...libclusterFaults])
const daily = await runAll(operator)
// A run takes over the event loop, so only one can run at a time.
const priced: { what: string; rows: Row[] }[] = []
for (const { what, below, above } of prices) priced.push({ what, rows: await runAll([below, above]) })
const cells = rows.flatMap(({ scenario, metrics }) =>
  algorithms.map(({ name }, index): Cell => {
    return { scenario: scenario.about, algorithm: name, seconds: (metrics[index]?.wrongMeshMs ?? 0) / 1_000 }
  }),
)
console.log(details(rows))
console.log(`## Daily work, with rollcall\n\n${dailyTable(daily)}`)
await replaceTable(DOCUMENT, priceTable())
console.log(DOCUMENT)
try {
  await writeFile(PICTURE, `${await chart(cells)}\n`)
  console.log(PICTURE)
} catch (error) {
  console.error(`${PICTURE} is not drawn: npm ci --prefix test/lab/sim installs what draws it`, error)
  process.exitCode = 1
}

async function runAll(scenarios: readonly Scenario[]): Promise<Row[]> {
  const done: Row[] = []
  for (const scenario of scenarios) {
    const metrics: Metrics[] = []
    for (const algorithm of algorithms) {
      const watched = algorithm.name === 'rollcall' ? invariants : []
      const made = await runMeasured(scenario, { seed: SEED, algorithm, invariants: watched })
      for (const { invariant, message } of made.violations) {
        console.error(`VIOLATION in ${scenario.name}: ${invariant} ${message}`)
        process.exitCode = 1
      }
      metrics.push(made.metrics)
    }
    done.push({ scenario, metrics })
  }
  return done
}

function details(all: readonly Row[]): string {
  const scenarios = all.map(({ scenario: { name, nodes, about } }) => [name, String(nodes.length), about])
  const sums = measures.map((measure) => [measure.title, ...algorithms.map((_, index) => sum(all, measure, index))])
  const losses = measures.flatMap((measure) => all.flatMap((row) => worse(row, measure)))
  return [
    `## The scenarios\n\n${table(['scenario', 'nodes', 'what happens'], scenarios)}`,
    ...measures.map((measure) => section(all, measure)),
    `## All scenarios together\n\n${table(['measure', ...names], sums)}`,
    `## Where rollcall is not best\n\n${table(['scenario', 'measure', 'rollcall', 'best', 'why'], losses)}`,
  ].join('\n')
}

function priceTable(): string {
  const lines = priced.flatMap(({ what, rows: pair }) =>
    pair.map(({ scenario, metrics }) => [
      what,
      lengthOf(scenario),
      ...metrics.map(({ wrongCuts }) => plain(wrongCuts)),
    ]),
  )
  return table(['Fault', 'Duration', ...names], lines)
}

/** How long its one fault lasts. */
function lengthOf({ steps }: Scenario): string {
  const ms = steps.reduce((longest, step) => Math.max(longest, 'forMs' in step ? step.forMs : 0), 0)
  return ms < 120_000 ? `${ms / 1_000} s` : `${ms / 60_000} min`
}

function dailyTable(all: readonly Row[]): string {
  return table(
    ['what happens', 'the mesh is wrong for', 'connections of members lost'],
    all.map(({ scenario, metrics: [own] }) => [
      `${scenario.name}: ${scenario.about}`,
      seconds(own?.wrongMeshMs ?? 0),
      plain(own?.wrongCuts ?? 0),
    ]),
  )
}

/** Puts a table between the two marks of a document, in place of the one before. */
async function replaceTable(file: string, lines: string): Promise<void> {
  const text = await readFile(file, 'utf8')
  const [before, , after] = text.split(/<!-- (?:made by npm run sim:report|end) -->\n/)
  if (after === undefined) throw new Error(`expected the marks of a table in ${file}`)
  await writeFile(file, `${before}<!-- made by npm run sim:report -->\n${lines}<!-- end -->\n${after}`)
}

function section(all: readonly Row[], { key, title, about, show }: Measure): string {
  const lines = all.map(({ scenario, metrics }) => [scenario.name, ...metrics.map((each) => show(each[key]))])
  return `## ${title}\n\n${about[0]?.toUpperCase()}${about.slice(1)}.\n\n${table(['scenario', ...names], lines)}`
}

function sum(all: readonly Row[], { key, show }: Measure, index: number): string {
  const values = all.map(({ metrics }) => metrics[index]?.[key] ?? 0)
  const ends = values.filter(Number.isFinite)
  const total = show(ends.reduce((before, value) => before + value, 0))
  return ends.length === values.length ? total : `${total}, and ${values.length - ends.length} times never`
}

function worse({ scenario, metrics }: Row, { key, title, show }: Measure): string[][] {
  const values = metrics.map((each) => each[key])
  const [own = 0] = values
  const least = Math.min(...values)
  if (own <= least) return []
  const best = algorithms.flatMap(({ name }, index) => (values[index] === least ? [name] : [])).join(', ')
  return [[scenario.name, title.toLowerCase(), show(own), `${show(least)} (${best})`, reasons(scenario.name, key)]]
}

function table(head: readonly string[], lines: readonly (readonly string[])[]): string {
  const line = (entries: readonly string[]) => `| ${entries.join(' | ')} |\n`
  return line(head) + line(head.map(() => '---')) + lines.map(line).join('')
}
