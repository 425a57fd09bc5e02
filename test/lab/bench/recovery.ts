// Runs the scenarios of test/guarantees/ in every setup, beside nodes that poll DNS every 5 s. In place of the suite's
// checks, it measures the time from each repair to a full mesh, and counts the healthy connections that were lost.
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'
import { type Checks, createChecks, CRON_RUNS } from '../../guarantees/checks.ts'
import { exceptionsOf, withoutPlatform } from '../../guarantees/exceptions.ts'
import { type Cluster, TTL_S } from '../../guarantees/lab/cluster.ts'
import { buildPrograms, missingForClusters } from '../../guarantees/lab/programs.ts'
import { addressOf, DNS_HOST, DNS_NAME } from '../../guarantees/lab/site.ts'
import { type Cell, cellsOf, type Scenario, withCluster } from '../../guarantees/scenario.ts'
import { SCENARIOS } from '../../guarantees/scenarios/all.ts'
import { SETUPS, type Setup } from '../../guarantees/setups.ts'
import { type Figure, median, type Skipped } from './figure.ts'

/** If a scenario has several repairs, the slowest counts. */
interface Sample {
  ms: number
  /** Only for cron, whose time depends on its schedule. */
  runs?: number
  lost: number
}

const ROUNDS = Number(process.env.ROUNDS ?? 3)
// Long enough for every backoff to reach its maximum. The jitter puts the repair anywhere in a polling interval.
const FAULT = { minMs: 25_000, jitterMs: 10_000 }
// `global` can still disconnect nodes after the mesh was first complete.
const SETTLE_MS = 3_000
// Clusters that start together would compete for the CPU.
const STAGGER_MS = 3_000
const CLUSTERS = Number(process.env.CLUSTERS ?? 16)
const MAX_LAG_MS = 10_000
// Guarantee 1 allows this, plus the source's TTL.
const GUARANTEE_MS = 15_000

const POLLING: Setup = {
  name: 'DNS polling',
  isCentral: false,
  deploy: () => ({ flags: ['-eval', `spawn(recorder, poll, ["${DNS_NAME}", "${addressOf(DNS_HOST)}"])`] }),
}

export async function recoveryFigures(): Promise<(Figure | Skipped)[]> {
  const missing = missingForClusters()
  if (missing !== false) return [{ name: 'recovery', skipped: missing }]
  const scenarios = SCENARIOS.filter(({ name, isTestOnly }) => !isTestOnly && name.includes(process.env.SCENARIO ?? ''))
  const chosen = SETUPS.filter(({ name }) => name.includes(process.env.SETUP ?? ''))
  const skipped = chosen.map((setup) => ({ name: `recovery, ${setup.name}`, skipped: setup.missing?.() || '' }))
  const setups = chosen.filter((setup) => !setup.missing?.())
  // Only the Erlang client learns of a change in another way when it registers.
  const cells = cellsOf(scenarios, setups).filter(
    ({ scenario, setup }) => !scenario.registry || withoutPlatform(setup.name) === 'function',
  )
  if (cells.length === 0) return [{ name: 'recovery', skipped: 'SCENARIO and SETUP match nothing that can run here' }]
  const samples = await measureAll([...cells, ...cellsOf(scenarios, [POLLING])].toSorted(byScenario))
  const samplesOf = (scenario: Scenario, setup: Setup) =>
    samples.filter((sample) => sample.scenario === scenario && sample.setup === setup)
  const figures = cells.flatMap(({ scenario, setup }) =>
    figuresOf({ scenario, setup }, samplesOf(scenario, setup), samplesOf(scenario, POLLING)),
  )
  return [...figures, ...skipped.filter((each) => each.skipped)]
}

/** A baseline must run under the same load as the cells that it is compared with. */
function byScenario(a: Cell, b: Cell): number {
  return SCENARIOS.indexOf(a.scenario) - SCENARIOS.indexOf(b.scenario)
}

async function measureAll(cells: readonly Cell[]): Promise<(Cell & Sample)[]> {
  const programs = await buildPrograms()
  const queue = Array.from({ length: ROUNDS }, () => cells).flat()
  const samples: (Cell & Sample)[] = []
  const failures: unknown[] = []

  async function work(worker: number): Promise<void> {
    await sleep(worker * STAGGER_MS)
    for (let cell = queue.shift(); cell !== undefined; cell = queue.shift()) {
      const name = `${cell.scenario.name}: ${cell.setup.name}`
      try {
        const sample = await withCluster(cell, programs, (cluster) => measure(cell, cluster))
        samples.push({ ...cell, ...sample })
        process.stderr.write(`${name} ${JSON.stringify(sample)}, ${queue.length} to go\n`)
      } catch (cause) {
        failures.push(new Error(name, { cause }))
        process.stderr.write(`${name} failed: ${inspect(cause)}\n`)
      }
    }
  }

  await Promise.all(Array.from({ length: Math.min(CLUSTERS, queue.length) }, (_, worker) => work(worker)))
  if (failures.length > 0) throw new AggregateError(failures, `${failures.length} clusters did not recover.`)
  return samples
}

async function measure({ scenario, setup }: Cell, cluster: Cluster): Promise<Sample> {
  const checks = createChecks(cluster)
  const sample: Sample = { ms: 0, lost: 0 }

  async function recovery(repair: () => unknown): Promise<void> {
    await sleep(FAULT.minMs + Math.random() * FAULT.jitterMs)
    await cluster.runJobs()
    const repairedAt = Date.now()
    await repair()
    let runs = 0
    do {
      runs += await checks.mesh()
      sample.ms = Math.max(sample.ms, Date.now() - repairedAt)
      await sleep(SETTLE_MS)
    } while (!cluster.isMesh(cluster.nodes()))
    if (cluster.deployment.runJobs) sample.runs = Math.max(sample.runs ?? 0, runs)
  }

  const unchecked = Object.fromEntries(Object.keys(checks).map((name) => [name, async () => {}])) as unknown as Checks
  await scenario.run(cluster, { ...unchecked, recovery, neverDegraded: (change) => change() }, setup)
  return { ...sample, lost: cluster.healthyLosses().length }
}

function figuresOf({ scenario, setup }: Cell, ours: readonly Sample[], floor: readonly Sample[]): Figure[] {
  const medians = (key: keyof Sample) => [ours, floor].map((samples) => median(samples.map((sample) => sample[key])))
  const [ms, floorMs] = medians('ms')
  const [lost, floorLost] = medians('lost')
  const [runs] = medians('runs')
  const name = `${scenario.name}, ${setup.name}`
  const exceptions = exceptionsOf({ scenario: scenario.name, setup: setup.name })
  const isExempt = exceptions.some(({ guarantee }) => guarantee === 'Recovery')
  const time: Omit<Figure, 'name' | 'floor'> = Number.isNaN(runs)
    ? { subject: seconds(ms), value: ms - floorMs, unit: 'ms', aim: isExempt ? undefined : { atMost: MAX_LAG_MS } }
    : { subject: `run ${runs}`, value: runs, unit: 'count', aim: { atMost: CRON_RUNS } }
  return [
    { name: `${name}: full mesh`, floor: seconds(floorMs), ...time },
    ...(isExempt ? [] : [{ name: `${name}: slowest round`, floor: '', isGuarantee: true, ...slowest(scenario, ours) }]),
    {
      name: `${name}: healthy connections lost`,
      subject: String(lost),
      floor: String(floorLost),
      value: lost - floorLost,
      unit: 'count',
      aim: { atMost: 0 },
    },
  ]
}

/** The guarantee is for every recovery, so a median would hide a breach. */
function slowest(scenario: Scenario, samples: readonly Sample[]): Omit<Figure, 'name' | 'floor'> {
  if (samples[0].runs !== undefined) {
    const runs = Math.max(...samples.map((sample) => sample.runs))
    return { subject: `run ${runs}`, value: runs, unit: 'count', aim: { atMost: CRON_RUNS } }
  }
  const ms = Math.max(...samples.map((sample) => sample.ms))
  const ttlMs = scenario.registry && !scenario.keepsDns ? 0 : TTL_S * 1_000
  return { subject: seconds(ms), value: ms, unit: 'ms', aim: { atMost: GUARANTEE_MS + ttlMs } }
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`
}
