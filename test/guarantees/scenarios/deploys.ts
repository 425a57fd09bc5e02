// Nodes start and stop because an operator wants them to.
import { filterPackets } from '../../peers/erlang/client/client-lab.ts'
import type { Scenario } from '../scenario.ts'

export const DEPLOYS: readonly Scenario[] = [
  {
    name: 'cold start',
    nodes: [],
    async run(cluster, expect) {
      await cluster.startRollcall()
      await expect.neverDegraded(async () => {
        await expect.recovery(() => cluster.start(1, 2, 3, 4, 5))
        await expect.fine(1)
      })
      for (const host of cluster.nodes()) await expect.ready(host)
      await expect.noHarm()
    },
  },
  {
    name: 'nodes that start together',
    alsoWithRegistry: true,
    isTestOnly: true,
    nodes: [],
    startLimitS: 30,
    async run(cluster, expect) {
      await cluster.list(1, 2, 3, 4, 5)
      await cluster.startRollcall()
      await expect.warmCaches()
      // A stale list shows best in the second node, which has no other way to hear of the first.
      await cluster.boot(1)
      await cluster.boot(2)
      await expect.recovery(() => cluster.start(3, 4, 5))
      await expect.noneStartedApart()
      await expect.noHarm()
    },
  },
  {
    name: 'new node that dials nobody',
    alsoWithRegistry: true,
    keepsDns: true,
    nodes: [1, 2],
    async run(cluster, expect) {
      await cluster.bootPassive(3)
      await expect.fine(1)
      await expect.rounds(2)
      await expect.recovery(async () => {
        await cluster.list(3)
        await expect.promptMesh()
      })
      await expect.noHarm()
    },
  },
  {
    name: 'rolling deploy',
    alsoTalking: true,
    alsoWithRegistry: true,
    nodes: [1, 2, 3],
    startLimitS: 30,
    async run(cluster, expect) {
      await expect.fine(1)
      const earlier = cluster.warnings()
      await expect.neverDegraded(async () => {
        for (const old of [1, 2, 3]) {
          const next = old + 3
          await expect.recovery(() => cluster.start(next))
          await expect.peersAtStart(next)
          await expect.ready(next)
          // Kubernetes delists a node before it stops, and Docker Compose afterwards.
          if (old === 2) await cluster.delist(old)
          await cluster.stop(old)
          await cluster.delist(old)
          await expect.rounds(1)
          await expect.nodedowns(old, { atMost: 1 })
        }
        await expect.quietSince(earlier)
      })
      await expect.fine(4)
      await expect.noHarm()
    },
  },
  {
    name: 'scale to one and back',
    alsoTalking: true,
    alsoWithRegistry: true,
    nodes: [1, 2, 3],
    async run(cluster, expect) {
      await expect.fine(1)
      const earlier = cluster.warnings()
      await expect.neverDegraded(async () => {
        await Promise.all([cluster.stop(2), cluster.stop(3)])
        await cluster.delist(2, 3)
        await expect.quietSince(earlier)
      })
      await expect.ready(1)
      await expect.fine(1)
      await expect.recovery(() => cluster.start(2, 4))
      await expect.noHarm()
    },
  },
  {
    name: 'scale to zero and back',
    nodes: [1, 2],
    policy: { minPeers: 0 },
    async run(cluster, expect, { isCentral }) {
      await expect.fine(1)
      const earlier = cluster.warnings()
      await Promise.all([cluster.stop(1), cluster.stop(2)])
      await cluster.delist(1, 2)
      // In the other setups, whatever reports on the cluster ends with its node.
      if (isCentral) {
        await expect.quietSince(earlier)
        await expect.fine()
      }
      await expect.recovery(() => cluster.start(1, 3))
      await expect.fine(1)
      await expect.noHarm()
    },
  },
  {
    name: 'wrong cookie, corrected',
    alsoWithRegistry: true,
    nodes: [1, 2],
    async run(cluster, expect) {
      await cluster.list(3)
      await cluster.boot(3, 'the-cookie-of-another-cluster')
      await expect.notFine(3)
      await expect.named(3, /cookie/)
      await expect.warning(/cookie/)
      await expect.notReady(3)
      await expect.ready(1)
      await cluster.stop(3)
      await expect.recovery(() => cluster.boot(3))
      await expect.ready(3)
      await expect.fine(3)
      await expect.noHarm()
    },
  },
  {
    name: 'two new nodes with the same wrong cookie',
    isTestOnly: true,
    nodes: [1, 2],
    async run(cluster, expect) {
      await expect.ready(1)
      await cluster.list(3, 4)
      await Promise.all([3, 4].map((host) => cluster.boot(host, 'the-cookie-of-another-cluster')))
      await expect.notFine(3)
      await expect.notReady(3)
      await expect.notReady(4)
      await expect.ready(1)
      await expect.noHarm([1, 2])
    },
  },
  {
    name: 'repair while all old nodes crash',
    isTestOnly: true,
    nodes: [],
    async run(cluster, expect) {
      await cluster.list(1, 2)
      await cluster.startRollcall()
      await Promise.all([cluster.powerOn(1), cluster.powerOn(2)])
      await cluster.start(3)
      await expect.rounds(2)
      await expect.ready(3)
      await expect.recovery(() => cluster.start(4))
      await expect.ready(4)
      await expect.noHarm()
    },
  },
  {
    name: 'firewall that rejects epmd',
    onlyIn: ['function', 'sidecars'],
    isTestOnly: true,
    nodes: [1],
    registry: { ttl: '15s' },
    async run(cluster, expect) {
      // Until the registry is complete, a sidecar takes no node for the first.
      await expect.fine(1)
      await cluster.powerOn(2)
      const rule = 'iifname != "lo" tcp dport 4369 reject'
      const heals = [1, 2].map((host) => filterPackets(cluster.site.machine(host), rule))
      await cluster.start(2)
      await expect.rounds(2)
      await expect.notReady(2)
      await expect.ready(1)
      await expect.recovery(async () => heals.forEach((heal) => heal()))
      await expect.ready(2)
    },
  },
  {
    name: 'too few nodes for minPeers',
    isTestOnly: true,
    nodes: [1, 2, 3],
    policy: { minPeers: 2 },
    hasShortTicks: true,
    async run(cluster, expect) {
      await expect.fine(1)
      await cluster.powerOff(3)
      await cluster.untilApart([1, 2], [3])
      // A node that was ready stays so in some setups.
      await cluster.stop(2)
      await expect.recovery(() => cluster.boot(2))
      await expect.notFine(2)
      await expect.notReady(2)
      await expect.recovery(() => cluster.boot(3))
      await expect.ready(2)
      await expect.fine(2)
    },
  },
]
