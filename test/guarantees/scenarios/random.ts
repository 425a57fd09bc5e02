// Faults that overlap, drawn from a seed. Whatever they did, the cluster must recover when the last one ends.
import { createHash } from 'node:crypto'
import type { Cluster } from '../lab/cluster.ts'
import { ROLLCALL_HOST } from '../lab/site.ts'
import type { Scenario } from '../scenario.ts'

/** Begins a fault, and returns its repair. */
type Fault = (cluster: Cluster, host: number) => Promise<() => unknown>

// No fault picks the first node, so that lookups continue.
const TARGETS = [2, 3, 4]
const NODES = [1, ...TARGETS]

const FAULTS: Readonly<Record<string, Fault>> = {
  async kill(cluster, host) {
    await cluster.kill(host)
    return () => cluster.boot(host)
  },
  async stop(cluster, host) {
    await cluster.stop(host)
    return () => cluster.boot(host)
  },
  async 'power loss'(cluster, host) {
    await cluster.powerOff(host)
    return () => cluster.boot(host)
  },
  async 'failed lookups'(cluster) {
    await cluster.breakDns()
    return cluster.repairDns
  },
  async 'rollcall restart'(cluster) {
    const restart = () => cluster.killRollcall().then(() => cluster.startRollcall())
    await restart()
    return restart
  },
  suspension: async (cluster, host) => cluster.suspend(host),
  isolation: async (cluster, host) => cluster.split([host], [...NODES, ROLLCALL_HOST]),
  'broken pair': async (cluster, host) => cluster.split([host], [1]),
}

export function randomScenario(seed: number): Scenario {
  const names = shuffle(Object.keys(FAULTS), `faults ${seed}`).slice(0, TARGETS.length)
  return {
    name: `${names.join(' + ')} (SIM_SEED=${seed})`,
    nodes: NODES,
    hasShortTicks: true,
    async run(cluster, expect) {
      const repairs: (() => unknown)[] = []
      for (const [index, name] of names.entries()) {
        repairs.push(await FAULTS[name](cluster, TARGETS[index]))
        await expect.rounds(2)
      }
      await expect.recovery(async () => {
        for (const repair of shuffle(repairs, `repairs ${seed}`)) await repair()
      })
      for (const host of NODES) await expect.fine(host)
      for (const host of NODES) await expect.ready(host)
    },
  }
}

function shuffle<T>(items: readonly T[], seed: string): T[] {
  const ranks = createHash('sha256').update(seed).digest()
  return items.toSorted((a, b) => ranks[items.indexOf(a)] - ranks[items.indexOf(b)])
}
