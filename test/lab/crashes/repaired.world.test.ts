// A running service that loses its socket while nobody can connect to it cannot be told from a crashed one. It must
// return once somebody can, although it does not know that it should renew.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { type Cluster, openCluster, reportsOf } from './cluster.ts'
import { missingLab, runOn, setFirewall } from './lab.ts'
import { itInFullRunOr } from '../../support/suites.ts'

for (const kind of ['serve', 'workerd'] as const) {
  describe(`on ${kind}, the lists are right again`, { skip: missingLab() }, () => {
    let cluster: Cluster
    before(async () => (cluster = await openCluster(kind, { hosts: 8 })))
    after(() => cluster.lab.close())

    itInFullRunOr(kind === 'serve')('when a full accept backlog has room again', async () => {
      const [caller] = await cluster.reset(3)
      const service = await cluster.add({ backlog: 1 })
      await cluster.untilWitnessed(service)
      const file = join(cluster.lab.directory, 'unblock')
      const blocked = service.ask('blockUntilFile', file)
      await cluster.waitFor('the block', () => reportsOf(service, 'blocked').length > 0)
      await caller.ask('occupy', service.host.address, 2)
      // Linux queues one connection more than the backlog.
      await cluster.waitFor('a full backlog', () => /^LISTEN +2 +1 /m.test(runOn(service.host, ['ss', '-ltn'])))
      await cluster.lab.cut([service])
      await cluster.untilCrashed(service)
      writeFileSync(file, '')
      await blocked
      await cluster.untilListed()
      cluster.assertNoneRemoved(service)
    })

    it('when a new firewall rule is withdrawn', async () => {
      const [service] = await cluster.reset()
      setFirewall(service.host, 'reject with tcp reset')
      await cluster.lab.cut([service])
      await cluster.untilCrashed(service)
      setFirewall(service.host)
      await cluster.untilListed()
      assert.equal((await cluster.memberOf(service)).crashed, undefined)
      cluster.assertNoneRemoved(service)
    })

    it('after a partition in which the proxy has closed the connections', async () => {
      const { lab } = cluster
      const [first, second, ...others] = await cluster.reset()
      const near = [lab.serverHost, ...others.map(({ host }) => host)]
      const repair = lab.network.split([first.host, second.host], near)
      await lab.cut([first, second])
      for (const each of [first, second]) await cluster.untilCrashed(each, others)
      repair()
      await cluster.untilListed()
      await cluster.renew()
      cluster.assertNoneRemoved(first, second)
    })
  })
}
