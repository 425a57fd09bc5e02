// A node, a host or the network between the nodes fails.
import { NO_LINGER } from '../../peers/erlang/erlang.ts'
import { HOLD_LOCK, provokeStaleLock } from '../../peers/erlang/hanging-sync.ts'
import { nodeOf, ROLLCALL_HOST } from '../lab/site.ts'
import type { Scenario } from '../scenario.ts'

export const FAULTS: readonly Scenario[] = [
  {
    name: 'killed node',
    nodes: [1, 2, 3],
    startLimitS: 30,
    async run(cluster, expect) {
      await cluster.kill(3)
      await expect.rounds()
      await expect.ready(1)
      await expect.recovery(() => cluster.boot(3))
      await expect.peersAtStart(3)
      await expect.fine(1)
      await expect.noHarm()
    },
  },
  {
    name: 'killed node that stays listed',
    alsoWithRegistry: true,
    keepsDns: true,
    isTestOnly: true,
    nodes: [1, 2, 3],
    async run(cluster, expect) {
      await expect.fine(1)
      await cluster.kill(3)
      await expect.named(3)
      await expect.recovery(() => cluster.boot(3))
      await expect.fine(3)
      await expect.noHarm()
    },
  },
  {
    name: 'killed node in a registry',
    isTestOnly: true,
    nodes: [1, 2],
    registry: { ttl: '15s' },
    async run(cluster, expect) {
      await expect.rounds(1)
      await cluster.powerOn(3)
      await cluster.kill(2)
      await expect.notRegistered({ dead: 2, neverRan: 3 })
      await expect.recovery(() => cluster.start(2, 3))
      await expect.noHarm()
    },
  },
  {
    name: 'host without power',
    nodes: [1, 2],
    hasShortTicks: true,
    async run(cluster, expect) {
      await expect.ready(1)
      await cluster.powerOff(2)
      await cluster.untilApart([1], [2])
      await expect.rounds()
      await expect.ready(1)
      await expect.recovery(() => cluster.boot(2))
      await expect.fine(1)
      await expect.noHarm()
    },
  },
  {
    name: 'host without power before the first sync',
    // A client is not ready before that sync.
    onlyIn: ['controller', 'sidecars'],
    isTestOnly: true,
    nodes: [],
    hasShortTicks: true,
    async run(cluster, expect) {
      await cluster.start(1, 2)
      await cluster.node(2).evaluate(HOLD_LOCK)
      await expect.recovery(() => cluster.startRollcall())
      await expect.ready(1)
      await cluster.powerOff(2)
      await cluster.untilApart([1], [2])
      await expect.rounds()
      await expect.ready(1)
    },
  },
  {
    name: 'successor of an only node without power',
    onlyIn: ['function'],
    isTestOnly: true,
    nodes: [1],
    registry: {},
    async run(cluster, expect) {
      await expect.fine(1)
      await cluster.powerOff(1)
      await cluster.start(2)
      await expect.ready(2)
    },
  },
  {
    name: 'suspend and resume',
    alsoWithRegistry: true,
    nodes: [1, 2, 3, 4],
    hasShortTicks: true,
    async run(cluster, expect) {
      for (const host of [1, 2, 3]) await cluster.node(host).evaluate(NO_LINGER)
      const resume = cluster.suspend(4)
      await cluster.untilApart([1, 2, 3], [4])
      await expect.rounds()
      await expect.recovery(resume)
      await expect.fine(4)
      await expect.noHarm([1, 2, 3])
    },
  },
  {
    name: 'partition',
    alsoWithRegistry: true,
    nodes: [1, 2, 3, 4, 5],
    hasShortTicks: true,
    async run(cluster, expect) {
      await expect.fine(1)
      const heal = cluster.split([1, 2, ROLLCALL_HOST], [3, 4, 5])
      await cluster.untilApart([1, 2], [3, 4, 5])
      await expect.rounds()
      await expect.notFine(1)
      await expect.noPendingDials()
      await expect.recovery(heal)
      await expect.fine(1)
      await expect.noHarm()
    },
  },
  halfOpen('half-open connection', [1], [3]),
  halfOpen('partition that only one side has noticed', [1, 2], [3, 4]),
  {
    name: 'lock request that arrives with the end of its connection',
    isTestOnly: true,
    nodes: [1, 2, 3],
    async run(cluster, expect, { name }) {
      // An agent's first check of `global` must be over.
      await expect.rounds()
      await provokeStaleLock(cluster.node(1), cluster.node(2))
      await expect.mesh()
      // A controller only reports the lock, and a cron job ends too soon.
      if (name.startsWith('function') || name === 'sidecars') await expect.synced()
    },
  },
  {
    name: 'broken pair',
    nodes: [1, 2, 3, 4],
    hasShortTicks: true,
    async run(cluster, expect) {
      const heal = cluster.split([3], [4])
      await cluster.untilApart([3], [4])
      await expect.rounds(1)
      await expect.oneStaysOut([3, 4])
      await expect.recovery(heal)
      await expect.fine(4)
      // `global` disconnects both ends of a pair that breaks from all nodes.
      await expect.noHarm([1, 2])
    },
  },
  {
    name: 'new node that cannot reach a member',
    alsoWithRegistry: true,
    nodes: [2, 3, 4],
    async run(cluster, expect) {
      const heal = cluster.split([1], [4])
      await cluster.start(1)
      await expect.notFine(1)
      await expect.warning(/app@10\.77\.0\.[14] and app@10\.77\.0\.[14]/)
      await expect.namedPair(1, 4)
      await expect.notReady(1)
      await expect.ready(4)
      await expect.recovery(heal)
      await expect.ready(1)
      await expect.noHarm()
    },
  },
  {
    name: 'three new nodes, one cannot reach a member',
    nodes: [4, 5, 6],
    async run(cluster, expect) {
      const heal = cluster.split([1], [6])
      await cluster.start(1, 2, 3)
      await expect.rounds(1)
      await expect.oneStaysOut([1, 6])
      await expect.recovery(heal)
      await expect.noHarm([4, 5, 6])
    },
  },
]

/** One end gives a silent connection up, and the other keeps it for the rest of the default `net_ticktime`. */
function halfOpen(name: string, early: readonly number[], late: readonly number[]): Scenario {
  return {
    name,
    nodes: [1, 2, 3, 4],
    async run(cluster, expect) {
      const heal = cluster.split(early, late)
      const giveUp = late.map((host) => `erlang:disconnect_node('${nodeOf(host)}')`).join()
      for (const host of early) await cluster.node(host).evaluate(giveUp)
      await expect.rounds(2)
      await expect.recovery(heal)
      await expect.synced()
    },
  }
}
