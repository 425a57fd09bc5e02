// Discovery fails: a source, or rollcall itself.
import { join } from 'node:path'
import type { Cluster } from '../lab/cluster.ts'
import { addressOf, DNS_HOST, NODE_HOSTS, ROLLCALL_HOST, ZONE } from '../lab/site.ts'
import type { Scenario } from '../scenario.ts'
import { FUNCTION_URL } from '../setups.ts'

const FRONT = join(import.meta.dirname, '../lab/front.ts')
// By default no lookup can close a connection, so the protections would go untested.
const REMOVES = { disconnect: 'absent' }

export const OUTAGES: readonly Scenario[] = [
  {
    name: 'failed lookups',
    nodes: [1, 2, 3],
    async run(cluster, expect) {
      await expect.fine(1)
      await cluster.breakDns()
      await cluster.boot(4)
      await expect.warning(/servfail/i)
      await expect.rounds()
      await expect.recovery(async () => {
        await cluster.repairDns()
        await cluster.list(4)
      })
      await expect.fine(4)
      await expect.noHarm()
    },
  },
  {
    name: 'restart during failed lookups',
    isTestOnly: true,
    nodes: [1, 2, 3],
    async run(cluster, expect) {
      await expect.fine(1)
      await cluster.breakDns()
      await expect.rounds(2)
      await cluster.kill(3)
      await expect.recovery(() => cluster.boot(3))
      await expect.noHarm()
    },
  },
  wrongLookups('empty lookups', [1, 2, 3, 4]),
  wrongLookups('partial lookups', [4]),
  {
    name: 'deploy and restart while the source is suspect',
    policy: REMOVES,
    isTestOnly: true,
    nodes: [1, 2, 3, 4],
    async run(cluster, expect) {
      await expect.fine(1)
      await cluster.delist(3, 4)
      await expect.rounds(2)
      await cluster.list(3, 4)
      await expect.recovery(() => cluster.start(5))
      await expect.rounds(2)
      for (const host of [2, 3, 4]) await cluster.stop(host)
      await cluster.delist(2, 3, 4)
      await expect.rounds(2)
      await cluster.killRollcall()
      await cluster.startRollcall()
      await expect.rounds(2)
      await expect.fine(1)
      await expect.ready(1)
    },
  },
  {
    name: 'one of two sources fails',
    isTestOnly: true,
    nodes: [1, 2],
    sources: [{ http: { url: `http://${addressOf(DNS_HOST)}:8000/hosts`, basename: 'app', host: '{ip}' } }],
    async run(cluster, expect) {
      // Cron mails only errors.
      await expect.warning(cluster.deployment.runJobs ? /"level":50.*http/ : /http.*unreachable/)
      await expect.recovery(() => cluster.start(3))
      await expect.ready(3)
      await expect.noHarm()
    },
  },
  {
    name: 'rollcall down and restarted',
    alsoWithRegistry: true,
    nodes: [1, 2, 3],
    async run(cluster, expect) {
      await cluster.killRollcall()
      await cluster.start(4)
      await expect.recovery(() => cluster.startRollcall())
      await expect.rounds(2)
      await expect.fine(4)
      await expect.noHarm()
    },
  },
  {
    name: 'rollcall cut off',
    nodes: [1, 2, 3],
    async run(cluster, expect) {
      const heal = cutOffDiscovery(cluster)
      await cluster.start(4)
      await expect.notReady(4)
      await expect.unknown(4)
      await expect.recovery(heal)
      await expect.fine(4)
      await expect.noHarm()
    },
  },
  {
    name: 'restart while the function is cut off',
    isTestOnly: true,
    nodes: [1, 2, 3],
    registry: {},
    async run(cluster, expect) {
      await expect.rounds(1)
      await expect.fine(1)
      cutOffDiscovery(cluster)
      await cluster.kill(3)
      await expect.recovery(() => cluster.boot(3))
      await expect.noHarm()
    },
  },
  {
    name: 'orderly restart at the start of an outage',
    onlyIn: ['function'],
    isTestOnly: true,
    nodes: [1, 2, 3],
    registry: {},
    startLimitS: 30,
    async run(cluster, expect) {
      await expect.fine(1)
      // The peers then learn of the outage only from a plan, which they have no reason to request.
      for (const host of [1, 2]) await cluster.node(host).evaluate('sys:suspend(rollcall_lease)')
      await cluster.killRollcall()
      await cluster.stop(3)
      await cluster.boot(3)
      await expect.peersAtStart(3)
      await expect.noHarm()
    },
  },
  {
    name: 'restarts in turn while the function is cut off',
    isTestOnly: true,
    nodes: [1, 2],
    registry: {},
    async run(cluster, expect) {
      await expect.rounds(1)
      cutOffDiscovery(cluster)
      for (const host of [2, 1]) {
        await cluster.kill(host)
        await expect.recovery(() => cluster.boot(host))
      }
    },
  },
  {
    name: 'rollout with DNS polling while new nodes cannot reach the function',
    onlyIn: ['function'],
    alsoTalking: true,
    isTestOnly: true,
    pollsDns: true,
    nodes: [1, 2],
    registry: {},
    async run(cluster, expect) {
      const heal = cluster.split([3, 4], [ROLLCALL_HOST])
      for (const old of [1, 2]) {
        await expect.recovery(() => cluster.start(old + 2))
        await expect.ready(old + 2)
        await cluster.stop(old)
        await cluster.delist(old)
      }
      await expect.mesh([3, 4])
      heal()
      await expect.fine(3)
      await expect.noHarm()
    },
  },
  {
    name: 'one renewal gets a 503 with a long Retry-After',
    isTestOnly: true,
    nodes: [],
    registry: {},
    url: `http://${addressOf(ROLLCALL_HOST)}:8080`,
    async run(cluster, expect) {
      await cluster.startRollcall()
      await cluster.site.runScript(ROLLCALL_HOST, FRONT, FUNCTION_URL, '8080', addressOf(1)).says(/listening/)
      await expect.recovery(() => cluster.start(1, 2))
      await expect.warning(/503/)
      await expect.rounds(1)
      await expect.fine(1)
      await expect.noHarm()
    },
  },
  {
    name: 'the function has dead addresses',
    isTestOnly: true,
    nodes: [],
    registry: {},
    url: `http://function.${ZONE}:8787`,
    async run(cluster, expect) {
      // A resolver prefers the addresses that are closest to its own.
      const records = [3, 4, ROLLCALL_HOST].map((host) => `update add function.${ZONE} 5 A ${addressOf(host)}`)
      await cluster.site.dns.update(...records)
      cluster.split([1, 2], [3, 4])
      await cluster.startRollcall()
      await expect.recovery(() => cluster.start(1, 2))
    },
  },
]

/** DNS lacks running nodes for a while. One of them is new, and can join only when it is listed. */
function wrongLookups(name: string, missing: readonly number[]): Scenario {
  return {
    name,
    policy: REMOVES,
    nodes: [1, 2, 3, 4],
    async run(cluster, expect) {
      await cluster.delist(...missing)
      await cluster.boot(5)
      await expect.rounds()
      await expect.ready(4)
      await expect.recovery(() => cluster.list(...missing, 5))
      await expect.fine(4)
      await expect.noHarm()
    },
  }
}

/** Sidecars run on the nodes' hosts, so they lose DNS instead of their nodes. */
function cutOffDiscovery(cluster: Cluster): () => void {
  return cluster.split(NODE_HOSTS, [ROLLCALL_HOST, DNS_HOST])
}
