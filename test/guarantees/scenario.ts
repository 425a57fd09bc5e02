// A scenario is written once, and runs against every setup.
import assert from 'node:assert/strict'
import { type Checks, createChecks } from './checks.ts'
import { withExceptions, withoutPlatform } from './exceptions.ts'
import { type Cluster, type ClusterOptions, deployCluster } from './lab/cluster.ts'
import type { Programs } from './lab/programs.ts'
import type { Setup } from './setups.ts'

export interface Scenario extends ClusterOptions {
  readonly name: string
  /** The nodes that form a mesh before it begins. */
  readonly nodes: readonly number[]
  /** The setups that it applies to, on any platform. By default, all. */
  readonly onlyIn?: readonly string[]
  /** Runs it a second time, with a registry in place of DNS. */
  readonly alsoWithRegistry?: boolean
  /** Runs it a second time, with applications that talk. */
  readonly alsoTalking?: boolean
  /** Keeps it out of the benchmark: it is about a report, or nodes that poll DNS have no counterpart to it. */
  readonly isTestOnly?: boolean
  run(cluster: Cluster, expect: Checks, setup: Setup): Promise<void>
}

/** One scenario in one setup. */
export interface Cell {
  readonly scenario: Scenario
  readonly setup: Setup
}

const ROUTINE = /"(msg|message)":"request"|{"usage":/

/** A central setup registers no node, so it has no scenario with a registry. */
export function cellsOf(scenarios: readonly Scenario[], setups: readonly Setup[]): Cell[] {
  const cells = scenarios.flatMap((scenario) => setups.map((setup) => ({ scenario, setup })))
  return cells
    .filter(({ scenario, setup }) => !(scenario.registry && setup.isCentral))
    .filter(({ scenario, setup }) => scenario.onlyIn?.includes(withoutPlatform(setup.name)) ?? true)
}

/** Forms the cell's cluster, and passes it to `use`. An error gets the cluster's log. */
export async function withCluster<T>(
  cell: Cell,
  programs: Programs,
  use: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const { scenario, setup } = cell
  const cluster = await deployCluster(setup, programs, scenario)
  try {
    if (scenario.nodes.length > 0) {
      await cluster.list(...scenario.nodes)
      await cluster.startRollcall()
      await cluster.start(...scenario.nodes)
      await createChecks(cluster).mesh()
      await Promise.all(scenario.nodes.map((host) => cluster.node(host).evaluate('global:sync()')))
    }
    return await use(cluster)
  } catch (cause) {
    const lines = cluster.logLines().filter((line) => !ROUTINE.test(line))
    throw new Error(`The scenario failed. Its log:\n${lines.join('\n')}`, { cause })
  } finally {
    await cluster.close()
  }
}

/** Runs a cell as a test. */
export function testCell(cell: Cell, programs: Programs): Promise<void> {
  const { scenario, setup } = cell
  return withCluster(cell, programs, async (cluster) => {
    const checks = withExceptions(createChecks(cluster), { setup: setup.name, scenario: scenario.name })
    await scenario.run(cluster, checks, setup)
    await checks.syncedOrReported()
    assert.doesNotMatch(cluster.logLines().join('\n'), /bug in rollcall/)
  })
}
