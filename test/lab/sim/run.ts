import { plan } from '../../../core/plan/plan.ts'
import { startAgent } from './agent-driver.ts'
import { type Checked, type Finding, type Invariant, nothingChecked, type Violation } from './invariant.ts'
import { startStepping } from './plan-driver.ts'
import type { Scenario } from './scenario.ts'
import { takeOverEventLoop } from './event-loop.ts'
import { type Algorithm, createWorld, type Monitor, type World } from './world.ts'

/** rollcall itself, with the real `plan`. A node's own agent takes it out of the mesh. */
export const rollcall: Algorithm = { name: 'rollcall', decide: () => plan, cutting: 'own_agent' }

export interface RunOptions {
  seed: number
  algorithm?: Algorithm
  /** `agent`: the whole agent. `plan`: only its `step`, without promises, which is faster. */
  driver?: 'agent' | 'plan'
  invariants?: readonly Invariant[]
  /** Creates another monitor. */
  watch?: (world: World) => Monitor
}

export interface Run {
  readonly world: World
  readonly hash: string
  readonly violations: readonly Violation[]
  readonly checked: Checked
}

/** Runs a scenario from beginning to end. The same scenario, seed and options give the same hash on every machine. */
export async function run(scenario: Scenario, options: RunOptions): Promise<Run> {
  const { seed, algorithm = rollcall, driver = 'agent', invariants = [], watch } = options
  const startDriver = driver === 'agent' ? startAgent : startStepping
  const world = createWorld(scenario, { seed, algorithm, startDriver })
  const violations: Violation[] = []
  const checked = nothingChecked()
  for (const { name, watch: watchOver } of invariants) {
    const report = (found: Finding) => {
      // Report each invariant once: a wrong mesh breaks it for many nodes.
      if (violations.some(({ invariant }) => invariant === name)) return
      violations.push({ invariant: name, at: world.time.now(), ...found })
      world.log.note(`VIOLATION ${name} ${found.message}`)
    }
    world.monitors.push(watchOver(world, report, checked))
  }
  if (watch !== undefined) world.monitors.push(watch(world))
  if (driver === 'plan') {
    await world.time.runUntil(scenario.durationMs)
  } else {
    const eventLoop = takeOverEventLoop()
    try {
      await world.time.runUntil(scenario.durationMs, eventLoop.settle)
    } finally {
      eventLoop.restore()
    }
  }
  return { world, hash: world.log.hash(), violations, checked }
}
