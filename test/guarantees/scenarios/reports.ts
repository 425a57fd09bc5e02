// What an operator learns from the discovery function alone.
import assert from 'node:assert/strict'
import { COOKIE } from '../../support/cluster.ts'
import { until } from '../../support/until.ts'
import type { Cluster } from '../lab/cluster.ts'
import { nodeOf, ROLLCALL_HOST } from '../lab/site.ts'
import type { Scenario } from '../scenario.ts'
import { FUNCTION_URL } from '../setups.ts'

const TTL_MS = 9_000

/**
 * Returns a function that waits until the function's log has a new line for each pattern. It sends no request, unless
 * it `polls` the health, which logs even a brief verdict.
 */
function followLog({ site, deployment }: Cluster, { polls = false } = {}): (...patterns: RegExp[]) => Promise<string> {
  // Lambda puts each line into a string.
  const changes = () =>
    site.log.map((line) => line.replaceAll('\\', '')).filter((line) => /"type":"(node|health)_/.test(line))
  let seen = 0
  return async (...patterns) => {
    const news = () => changes().slice(seen)
    async function hasAll(): Promise<boolean> {
      if (polls) await deployment.health()
      return patterns.every((pattern) => news().some((line) => pattern.test(line)))
    }
    await until(`the function to log ${patterns.join(' and ')}`, hasAll, { intervalMs: 250 })
    const text = news().join('\n')
    seen = changes().length
    return text
  }
}

async function readHealth({ site, deployment }: Cluster) {
  const { body } = await site.get(ROLLCALL_HOST, `${FUNCTION_URL}/v1/topologies/web/health`, deployment.platform?.token)
  return JSON.parse(body)
}

export const REPORTS: readonly Scenario[] = [
  {
    name: "a night in the function's log",
    onlyIn: ['function'],
    isTestOnly: true,
    registry: {},
    hasShortTicks: true,
    nodes: [1, 2, 3, 4],
    async run(cluster, expect) {
      const untilLogged = followLog(cluster)
      await expect.fine(1)
      await untilLogged(/0\.4 registered/)

      await cluster.stop(4)
      await expect.recovery(() => cluster.start(5))
      await expect.fine(5)
      assert.doesNotMatch(await untilLogged(/0\.4 left/, /0\.5 registered/), /health_|node_expired/)

      const heal = cluster.split([1, 2], [3, 5])
      await untilLogged(/is degraded: The cluster is split into 2 and 2/)
      heal()
      await untilLogged(/has recovered: All 4 members/)
      await expect.mesh()

      await cluster.boot(6, 'the-cookie-of-another-cluster')
      await untilLogged(/0\.6 registered/, /is degraded: \S+0\.6 is out .*cookie_rejected/)
      await cluster.stop(6)
      await untilLogged(/0\.6 left/, /has recovered: All 4 members/)

      await cluster.kill(2)
      assert.doesNotMatch(await untilLogged(/0\.2 expired/), /0\.2 left/)
      await expect.mesh()
    },
  },
  {
    name: 'the log of a crash with a replacement, and of a corrected cookie',
    onlyIn: ['function'],
    isTestOnly: true,
    registry: {},
    nodes: [1, 2, 3, 4],
    async run(cluster, expect) {
      const untilLogged = followLog(cluster, { polls: true })
      // Each instance logs a fault.
      const warningsIn = (log: string) => [...new Set(log.match(/(?<=cluster is degraded: )[^"]*/g))]
      await expect.fine(1)
      await untilLogged(/0\.4 registered/)

      await cluster.kill(1)
      await cluster.start(5)
      const crash = await untilLogged(/0\.1 expired/, /has recovered: All 4 members/)
      assert.deepEqual(warningsIn(crash), [
        `${nodeOf(1)} is out of the cluster: the node is not running (not_registered).`,
      ])
      await expect.mesh()

      await cluster.boot(6, 'the-cookie-of-another-cluster')
      const fault = await untilLogged(/is degraded: \S+0\.6 is out/)
      await cluster.node(6).evaluate(`erlang:set_cookie('${COOKIE}')`)
      await expect.mesh()
      const repair = await untilLogged(/has recovered: All 5 members/)
      assert.deepEqual(warningsIn(fault + repair), [
        `${nodeOf(6)} is out of the cluster: the cookies differ (cookie_rejected).`,
      ])
    },
  },
  {
    name: 'the log of an outage of the function, and the health of a node that cannot reach it',
    onlyIn: ['function', 'sidecars'],
    isTestOnly: true,
    registry: { ttl: `${TTL_MS}ms` },
    nodes: [1, 2, 3],
    async run(cluster, expect) {
      const untilLogged = followLog(cluster, { polls: true })
      await expect.fine(1)
      await untilLogged(/0\.3 registered/)

      await cluster.site.end([ROLLCALL_HOST], 'SIGKILL')
      const endsAt = Date.now() + 3 * TTL_MS
      await until('the end of all leases', () => Date.now() > endsAt)
      await cluster.deployment.start()
      const outage = await untilLogged(...[1, 2, 3].map((host) => new RegExp(`0\\.${host} registered again`)))
      await expect.fine(1)
      assert.doesNotMatch(outage + (await untilLogged()), /node_expired|health_degraded/)

      const heal = cluster.split([3], [ROLLCALL_HOST])
      await untilLogged(/0\.3 expired/)
      const health = () => readHealth(cluster)
      await until('its name', async () =>
        /Still connected, but without a lease: \S+0\.3\./.test((await health()).message),
      )
      assert.equal((await health()).status, 'degraded')
      await expect.mesh()
      heal()
      await until('its return', async () => (await health()).message === 'All 3 members are connected to each other.')
    },
  },
  {
    name: 'a host that is switched off, after a leave and without one',
    onlyIn: ['cron per node'],
    isTestOnly: true,
    registry: {},
    nodes: [1, 2, 3, 4],
    async run(cluster, expect) {
      await cluster.stop(4)
      await expect.rounds()
      const { status, members } = await readHealth(cluster)
      assert.notEqual(status, 'degraded')
      assert.deepEqual(
        members.map((member) => member.status),
        ['connected', 'connected', 'connected', 'leaving'],
      )
      await expect.mesh()

      // To the other jobs this is a partition, which the health must not hide.
      await cluster.node(3).stop()
      await cluster.powerOff(3)
      await until('a degraded cluster', async () => {
        await cluster.runJobs()
        return (await readHealth(cluster)).status === 'degraded'
      })
    },
  },
]
