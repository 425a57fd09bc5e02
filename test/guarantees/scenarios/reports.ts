// What an operator learns from the discovery function alone.
import assert from 'node:assert/strict'
import { until } from '../../support/until.ts'
import type { Cluster } from '../lab/cluster.ts'
import { ROLLCALL_HOST } from '../lab/site.ts'
import type { Scenario } from '../scenario.ts'
import { FUNCTION_URL } from '../setups.ts'

/** Returns a function that waits until the function's log has a new line for each pattern. It sends no request. */
function followLog({ site }: Cluster): (...patterns: RegExp[]) => Promise<string> {
  // Lambda puts each line into a string.
  const changes = () =>
    site.log.map((line) => line.replaceAll('\\', '')).filter((line) => /"type":"(node|health)_/.test(line))
  let seen = 0
  return async (...patterns) => {
    const news = () => changes().slice(seen)
    const hasAll = () => patterns.every((pattern) => news().some((line) => pattern.test(line)))
    await until(`the function to log ${patterns.join(' and ')}`, hasAll)
    const text = news().join('\n')
    seen = changes().length
    return text
  }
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
    name: 'a host that is switched off, after a leave and without one',
    onlyIn: ['cron per node'],
    isTestOnly: true,
    registry: {},
    nodes: [1, 2, 3, 4],
    async run(cluster, expect) {
      async function readHealth() {
        const { body } = await cluster.site.get(ROLLCALL_HOST, `${FUNCTION_URL}/v1/topologies/web/health`)
        return JSON.parse(body)
      }
      await cluster.stop(4)
      await expect.rounds()
      const { status, members } = await readHealth()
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
        return (await readHealth()).status === 'degraded'
      })
    },
  },
]
