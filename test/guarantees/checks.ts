// The guarantees, as checks that a scenario calls. Connections are judged by the nodes' own records.
//
// No check asserts a time, because test machines are shared. Cron gets two runs, and a service as long as any test may
// wait. The simulator holds the agent to 15 s on its own clock, and rollcall_recovery_tests.erl the Erlang client.
// `npm run bench -- recovery --check` times real nodes.
import assert from 'node:assert/strict'
import type { HealthDocument } from '../../core/protocol/verdict-documents.ts'
import { deployLagMs } from '../../core/health/lag.ts'
import { PENDING_DIALS } from '../peers/erlang/erlang.ts'
import { until } from '../support/until.ts'
import { type Cluster, TTL_S } from './lab/cluster.ts'
import { connectionsOf, peersOf } from './lab/record.ts'
import { addressOf, hostOf, nodeOf, ROLLCALL_HOST } from './lab/site.ts'
import { MEMBERS_URL, type Report } from './setups.ts'

export type Checks = ReturnType<typeof createChecks>

export const CRON_RUNS = 2
const CRON_INTERVAL_MS = 60_000
// The first lookup shows a change, and the third comes after any dial that followed it has timed out.
const LOOKUPS = 3
// Guarantee 1 allows 20 s with the TTL. These take at least that long, at 5 s for a lookup and 10 s for a renewal.
const RECOVERY = { lookups: 5, renewals: 3 }
const LOOKUP_INTERVAL_MS = 250
// Some reports start a process.
const REPORT_INTERVAL_MS = 1_000
const HEALTH_INTERVAL_MS = 500

const REGISTER_NAME = 'spawn(fun() -> global:register_name({check, node()}, self()), timer:sleep(infinity) end)'
const UNSEEN_NAMES = '[Node || Node <- nodes([this, visible]), global:whereis_name({check, Node}) =:= undefined]'

export function createChecks(cluster: Cluster) {
  const { site, deployment, node } = cluster
  const verdictAt = (host?: number) => deployment.verdict(host && node(host))
  const instances = cluster.options.registry ? undefined : deployment.platform?.onDemandInstances
  // Without a registry, none of several instances has all reports: see exceptions.ts.
  const wholeHealth = instances > 1 ? undefined : deployment.health
  const getMembers = () => site.get(ROLLCALL_HOST, MEMBERS_URL, deployment.platform?.token)

  /** Waits until these nodes form a mesh. Returns the number of cron runs that it took. */
  async function mesh(hosts = cluster.nodes()): Promise<number> {
    let runs = 0
    for (; runs < CRON_RUNS && !cluster.isMesh(hosts); runs++) await cluster.runJobs()
    const hint = () => hosts.map((host) => `${host} has [${peersOf(node(host)).join()}]`).join(', ')
    await until(`a mesh of ${hosts.join()}`, () => cluster.isMesh(hosts), { hint })
    return runs
  }

  /** Lets the present state last until rollcall has acted on it: for some lookups, or up to two cron runs. */
  async function rounds(lookups = LOOKUPS): Promise<void> {
    if (deployment.runJobs) {
      for (let run = 0; run < Math.min(lookups, CRON_RUNS); run++) await cluster.runJobs()
      return
    }
    await until(`${lookups} lookups`, watchLookups(lookups), { intervalMs: LOOKUP_INTERVAL_MS })
  }

  /** Returns a condition that holds after this many further lookups. */
  function watchLookups(lookups: number): () => Promise<boolean> {
    const before = countLookups()
    const wanted = lookups * (instances ?? 1)
    return async () => {
      // Nodes at rest would cause a lookup only once a minute.
      if (instances) await getMembers()
      return countLookups().every((count, index) => count >= before[index] + wanted)
    }
  }

  function startedWith(host: number): number[] {
    return connectionsOf(node(host)).flatMap(({ peer, wasAtStart }) => (wasAtStart ? peer : []))
  }

  /** How many `nodedown` messages about this node each other application has received. */
  function countNodedowns(host: number): number[] {
    const others = cluster.nodes().filter((other) => other !== host)
    return others.map(
      (other) => connectionsOf(node(other)).filter((each) => each.peer === host && each.until < Infinity).length,
    )
  }

  function countRenewals(host: number): number {
    return site.log.filter((line) => line.includes('"PUT"') && line.includes(addressOf(host))).length
  }

  /** One count for each process that queries DNS. With a registry, the first node's renewals stand in for them. */
  function countLookups(): number[] {
    if (cluster.options.registry) return [countRenewals(cluster.nodes()[0])]
    const clients = site.dns.queries().map(hostOf)
    const hosts = deployment.startOnHost ? cluster.nodes().filter((host) => !cluster.isPassive(host)) : [ROLLCALL_HOST]
    return hosts.map((host) => clients.filter((client) => client === host).length)
  }

  async function untilReport(what: string, read: () => Promise<Report>, isGood: boolean): Promise<void> {
    let last: Report | undefined
    async function isExpected(): Promise<boolean> {
      await cluster.runJobs()
      last = await read()
      return last.isGood === isGood
    }
    if (deployment.runJobs) assert.ok((await isExpected()) || (await isExpected()), `expected ${what}: ${last?.text}`)
    else await until(what, isExpected, { hint: () => last?.text, intervalMs: REPORT_INTERVAL_MS })
  }

  function untilHealth(...statuses: string[]): Promise<void> {
    return untilHealthFits(`be ${statuses.join(' or ')}`, ({ status }) => statuses.includes(status))
  }

  /** Waits for the discovery function's health, if the nodes report to one. */
  async function untilHealthFits(what: string, isWanted: (health: HealthDocument) => boolean): Promise<void> {
    if (!wholeHealth) return
    let text = ''
    async function fits(): Promise<boolean> {
      text = await wholeHealth()
      if (isWanted(JSON.parse(text))) return true
      await cluster.runJobs()
      return false
    }
    await until(`the health to ${what}`, fits, { hint: () => text, intervalMs: HEALTH_INTERVAL_MS })
  }

  /** Makes each node register a global name, and waits until it and its peers see that, or until `isExcused`. */
  async function untilNamesSeen(isExcused = async () => false): Promise<void> {
    const nodes = cluster.nodes().map(node)
    await Promise.all(nodes.map(({ evaluate }) => evaluate(REGISTER_NAME)))
    let unseen: string[] = []
    async function areSeen(): Promise<boolean> {
      unseen = await Promise.all(nodes.map(({ evaluate }) => evaluate(UNSEEN_NAMES)))
      return unseen.every((names) => names === '[]') || (await isExcused())
    }
    const hint = () => nodes.map((each, index) => `${each.node} lacks ${unseen[index]}`).join(', ')
    await until('all nodes to see all global names', areSeen, { hint, intervalMs: LOOKUP_INTERVAL_MS })
  }

  /** Whether the health, or without one the verdict at a node, says that `global` has not synced. */
  async function isHangReported(): Promise<boolean> {
    await cluster.runJobs()
    const verdicts = async () => (await Promise.all(cluster.nodes().map(verdictAt))).map(({ text }) => text).join()
    return /global(:sync)? has not (synced|ended)/.test(wholeHealth ? await wholeHealth() : await verdicts())
  }

  return {
    mesh,
    rounds,

    /** As `rounds`, for a delay of rollcall. Cron's runs are as far apart as a service's lookups. */
    async spacedRounds(lookups: number): Promise<void> {
      let count = 0
      async function hasAll(): Promise<boolean> {
        await rounds(1)
        return ++count === lookups
      }
      const intervalMs = deployment.runJobs ? TTL_S * 1_000 : LOOKUP_INTERVAL_MS
      await until(`${lookups} rounds`, hasAll, { timeoutMs: Infinity, intervalMs })
    },

    /** Guarantee 1: `global` works. */
    synced: () => untilNamesSeen(),

    /** Guarantees 1 and 5: `global` works, or rollcall says otherwise. OTP has races that no caller can prevent. */
    syncedOrReported: () => untilNamesSeen(isHangReported),

    /** Makes each instance of the clients' discovery function cache the present list, as a monitor's requests do. */
    async warmCaches(): Promise<void> {
      const { platform } = deployment
      if (platform) await Promise.all(Array.from({ length: platform.onDemandInstances ?? 1 }, getMembers))
    },

    /**
     * Waits until the dials that the nodes began at a partition have timed out. OTP queues `global`'s reports behind
     * such a dial, and if it succeeds, they disconnect healthy nodes, with or without rollcall.
     */
    async noPendingDials(): Promise<void> {
      for (const { evaluate } of cluster.nodes().map(node)) {
        await until('the pending dials to end', async () => (await evaluate(PENDING_DIALS)) === '[]')
      }
    },

    /** Guarantees 1 and 3: after `repair`, all running nodes are connected. */
    async recovery(repair: () => unknown): Promise<void> {
      await repair()
      await mesh()
    },

    /** Guarantee 1, for a change that no connection announces: the mesh does not wait for a node's idle plan. */
    async promptMesh(): Promise<void> {
      // `mesh` already limits the runs of cron.
      if (deployment.runJobs) return
      const isLate = watchLookups(cluster.options.registry ? RECOVERY.renewals : RECOVERY.lookups)
      const isMesh = () => cluster.isMesh(cluster.nodes())
      await until('a mesh, or its deadline', () => isMesh() || isLate(), { intervalMs: LOOKUP_INTERVAL_MS })
      assert.ok(isMesh(), 'no mesh within the lookups that guarantee 1 allows')
    },

    /** Guarantee 2: no healthy connection has ended, or none among these nodes. */
    async noHarm(among?: readonly number[]): Promise<void> {
      // A node's reply follows all that it has recorded.
      await Promise.all(cluster.nodes().map((host) => node(host).evaluate('ok')))
      const pairs = cluster.healthyLosses().map(({ host, peer }) => [host, peer])
      const lost = pairs.filter((pair) => pair.every((host) => among?.includes(host) ?? true))
      assert.deepEqual(lost, [], `healthy connections were lost: ${lost.join(' ')}`)
    },

    /** Waits until every other node has lost this one, also if it is back. */
    async removed(host: number): Promise<void> {
      async function isRemoved(): Promise<boolean> {
        await rounds(1)
        return countNodedowns(host).every((count) => count > 0)
      }
      const intervalMs = deployment.runJobs ? CRON_INTERVAL_MS / 2 : LOOKUP_INTERVAL_MS
      await until(`the removal of node ${host}`, isRemoved, { timeoutMs: 10 * CRON_INTERVAL_MS, intervalMs })
    },

    /** Guarantee 2: this node does not flap. */
    async nodedowns(host: number, { atMost }: { atMost: number }): Promise<void> {
      const counts = countNodedowns(host)
      assert.ok(Math.max(...counts) <= atMost, `its peers have lost node ${host} ${counts.join()} times`)
    },

    /** Guarantee 2: one node of a broken pair stays out, so that all other nodes can form a mesh. */
    async oneStaysOut(pair: readonly number[]): Promise<void> {
      const without = (outsider: number) => cluster.nodes().filter((host) => host !== outsider)
      const isSettled = () => pair.some((outsider) => cluster.isMesh(without(outsider)))
      await until(`one of ${pair.join()} to stay out`, async () => {
        const before = cluster.healthyLosses().length
        await rounds()
        return isSettled() && cluster.healthyLosses().length === before
      })
    },

    /** Guarantee 4: this node had all the others when its application started. */
    async peersAtStart(host: number): Promise<void> {
      assert.deepEqual(new Set([host, ...startedWith(host)]), new Set(cluster.nodes()))
    },

    /** Guarantee 4, in a cold start: of any two nodes, one had the other when its application started. */
    async noneStartedApart(): Promise<void> {
      const hosts = cluster.nodes()
      const pairs = hosts.flatMap((host, index) => hosts.slice(index + 1).map((other) => [host, other]))
      const apart = pairs.filter(([a, b]) => !startedWith(a).includes(b) && !startedWith(b).includes(a))
      assert.deepEqual(apart, [], `these started without each other: ${apart.join(' ')}`)
    },

    /** Guarantee 5: the discovery function's health says that this node is out, and why. */
    named(host: number, cause = /./): Promise<void> {
      const isAboutIt = ({ code, nodes, message }) =>
        code === 'node_out' && nodes.includes(nodeOf(host)) && cause.test(message)
      return untilHealthFits(`name node ${host}`, ({ reasons }) => reasons.some(isAboutIt))
    },

    /** Guarantee 5: the discovery function's health begins with the two nodes that cannot connect. */
    namedPair(...hosts: number[]): Promise<void> {
      const pair = hosts.map(nodeOf).join(' and ')
      return untilHealthFits(`name ${pair}`, ({ message }) => message.startsWith(`${pair} cannot connect`))
    },

    /** Guarantee 5: the discovery function's health says that this node is connected, but no longer listed. */
    namedAsDelisted(host: number): Promise<void> {
      const remark = `no longer listed: ${nodeOf(host)}.`
      return untilHealthFits(`name node ${host}`, ({ message }) => message.includes(remark))
    },

    /** Guarantee 5: the cluster is reported as fine, at this node if each has its own report. */
    async fine(host?: number): Promise<void> {
      await untilReport('a good verdict', () => verdictAt(host), true)
      await untilHealth('connected')
    },

    /** Guarantee 5: without any contact to the cluster or its source, rollcall does not report it as fine. */
    async unknown(host: number): Promise<void> {
      await untilReport('a bad verdict', () => verdictAt(host), false)
      await untilHealth('unknown', 'degraded')
    },

    /** Guarantee 5: the cluster is not reported as fine, and that lasts. */
    async notFine(host: number): Promise<void> {
      await untilReport('a bad verdict', () => verdictAt(host), false)
      await untilHealth('degraded')
      await rounds()
      const { isGood, text } = await verdictAt(host)
      assert.ok(!isGood, `the verdict has improved without a repair: ${text}`)
      if (wholeHealth) assert.doesNotMatch(await wholeHealth(), /^{"topology":"web","status":"connected"/)
    },

    /** Guarantee 5: the discovery function does not call the cluster degraded during an orderly change. */
    async neverDegraded(change: () => Promise<void>): Promise<void> {
      const { health } = deployment
      let degraded: string | undefined
      let hasEnded = false
      async function sample(): Promise<boolean> {
        const { status, message } = health ? JSON.parse(await health()) : {}
        if (status === 'degraded') degraded ??= message
        return hasEnded
      }
      const sampling = until('the end of the change', sample, { timeoutMs: Infinity, intervalMs: HEALTH_INTERVAL_MS })
      try {
        await change()
      } finally {
        hasEnded = true
        await sampling
      }
      assert.equal(degraded, undefined)
    },

    /** Guarantee 5: rollcall has logged no other warnings than these, also once its deferred warnings are due. */
    async quietSince(earlier: readonly string[]): Promise<void> {
      const warnings = () => [...new Set(cluster.warnings()).difference(new Set(earlier))]
      // A deferral begins when rollcall sees the change, and the first round after its end logs the warning.
      await rounds()
      const dueAt = Date.now() + deployLagMs(deployment.runJobs && CRON_INTERVAL_MS)
      async function isDue(): Promise<boolean> {
        await cluster.runJobs()
        return Date.now() >= dueAt || warnings().length > 0
      }
      const intervalMs = deployment.runJobs ? CRON_INTERVAL_MS / 2 : REPORT_INTERVAL_MS
      await until('the end of the deferral', isDue, { timeoutMs: Infinity, intervalMs })
      await rounds()
      assert.deepEqual(warnings(), [])
    },

    /** Guarantee 5: whatever connects the nodes logs this failure. The discovery function's log does not count. */
    async warning(pattern: RegExp): Promise<void> {
      const isWanted = (line: string) => pattern.test(line) && !line.includes('"severity"')
      const read = async () => ({ isGood: !cluster.warnings().some(isWanted), text: '' })
      await untilReport(`a warning with ${pattern}`, read, false)
    },

    /** Guarantee 5: the registry drops a node that has died, and gets no registration for one that has never run. */
    async notRegistered({ dead, neverRan }: { dead: number; neverRan: number }): Promise<void> {
      async function isDropped(): Promise<boolean> {
        const { members } = JSON.parse((await getMembers()).body)
        return !members.some((member) => hostOf(member.node) === dead && member.status === 'up')
      }
      await cluster.runJobs()
      await until(`the lease of node ${dead} to end`, isDropped, { intervalMs: REPORT_INTERVAL_MS })
      assert.equal(countRenewals(neverRan), 0)
    },

    /** Guarantee 6. */
    ready: (host: number) => untilReport(`node ${host} to be ready`, () => deployment.readiness(node(host)), true),

    /** Guarantee 6. */
    async notReady(host: number): Promise<void> {
      const { isGood, text } = await deployment.readiness(node(host))
      assert.ok(!isGood, `node ${host} is ready: ${text}`)
    },
  }
}
