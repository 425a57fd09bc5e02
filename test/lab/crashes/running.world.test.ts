// Faults that look like a crash in some way, after which every running service must still be in every list.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { itInFullRun, itInFullRunOr } from '../../support/suites.ts'
import { until } from '../../support/until.ts'
import { type Cluster, openCluster, reportsOf } from './cluster.ts'
import { kill } from './crashes.ts'
import { startFunction } from './function.ts'
import { missingLab, openLab, type Service, SERVICE_PORT, setFirewall } from './lab.ts'

for (const kind of ['serve', 'workerd'] as const) {
  // For the faults in which the host plays no part.
  const itOnServe = itInFullRunOr(kind === 'serve')

  describe(`on ${kind}, no running service is removed`, { skip: missingLab() }, () => {
    let cluster: Cluster
    before(async () => (cluster = await openCluster(kind, { hosts: 16 })))
    after(() => cluster.lab.close())

    /** Cuts a service's socket, and returns what its witnesses have found when each has answered `count` probes. */
    async function cutAndJudge(service: Service, { witnesses = cluster.othersOf(service), count = 2 } = {}) {
      const since = Date.now()
      await cluster.lab.cut([service])
      await cluster.untilAnswered(service, witnesses, { since, count })
      return new Set(witnesses.flatMap((each) => cluster.resultsFor(service, each, since)))
    }

    async function assertAllStayed(): Promise<void> {
      await cluster.renew()
      cluster.assertNoneRemoved()
    }

    it('at rest, where nobody is probed either', async () => {
      const services = await cluster.reset()
      const countProbes = () => services.flatMap((each) => reportsOf(each, 'asked')).length
      const atStart = countProbes()
      for (let round = 0; round < 5; round++) await cluster.renew()
      assert.equal(countProbes(), atStart)
      cluster.assertNoneRemoved()
    })

    it('when the proxy restarts', async () => {
      await cluster.lab.cut(await cluster.reset())
      await cluster.renew()
      for (const each of cluster.lab.running()) await cluster.untilWitnessed(each)
      cluster.assertNoneRemoved()
    })

    it('when half of the services are cut off from the function', async () => {
      const [first, second, ...witnesses] = await cluster.reset()
      const since = Date.now()
      await cluster.lab.cut([first, second])
      for (const each of [first, second]) await cluster.untilAnswered(each, witnesses, { since, count: 2 })
      await assertAllStayed()
    })

    it('when the function restarts, and a crash after that still shows', async () => {
      const [victim] = await cluster.reset()
      await cluster.restartFunction()
      await cluster.renew()
      await cluster.untilWitnessed(victim)
      await kill(victim)
      await cluster.untilCrashed(victim)
      cluster.assertNoneRemoved()
    })

    itInFullRunOr(kind === 'serve')('in a partition', async () => {
      const { lab } = cluster
      const [first, second, ...others] = await cluster.reset()
      const near = [lab.serverHost, ...others.map(({ host }) => host)]
      const repair = lab.network.split([first.host, second.host], near)
      const renewed = cluster.renew([first, second])
      for (const each of [first, second]) await cluster.waitFor('a failed renewal', () => each.ask('error'))
      repair()
      await renewed
      for (const each of [first, second]) await cluster.untilWitnessed(each)
      await assertAllStayed()
    })

    const UNREACHABLE = {
      'behind a firewall that rejects': { rules: ['reject with tcp reset'] },
      'behind a firewall that drops': { rules: ['drop'] },
      'without a TCP port': { rules: [], listensOn: null },
    }
    for (const [name, { rules, ...options }] of Object.entries(UNREACHABLE)) {
      itOnServe(`when a service ${name} loses its socket`, async () => {
        const candidates = await cluster.reset(3)
        const host = cluster.lab.takeHost()
        setFirewall(host, ...rules)
        const service = await cluster.add({ host, ...options })
        const hasFailed = (each) => cluster.resultsFor(service, each, 0).includes('closed')
        await cluster.waitFor('each candidate to fail', () => candidates.every(hasFailed))
        await cluster.renew()
        await cutAndJudge(service, { count: 0 })
        await assertAllStayed()
      })
    }

    itOnServe('when a service with a blocked event loop loses its socket', async () => {
      const [service] = await cluster.reset()
      const file = join(cluster.lab.directory, 'unblock')
      const blocked = service.ask('blockUntilFile', file)
      await cluster.waitFor('the block', () => reportsOf(service, 'blocked').length > 0)
      const results = await cutAndJudge(service).finally(() => writeFileSync(file, ''))
      await blocked
      assert.deepEqual(results, new Set(['open']))
      await assertAllStayed()
    })

    itOnServe('when a frozen service loses its socket', async () => {
      const [service] = await cluster.reset()
      service.signal('SIGSTOP')
      const results = await cutAndJudge(service).finally(() => service.signal('SIGCONT'))
      assert.deepEqual(results, new Set(['open']))
      await assertAllStayed()
    })

    itOnServe('when its witnesses are blocked for longer than a probe waits', async () => {
      const [service, ...witnesses] = await cluster.reset()
      for (const each of witnesses) await each.ask('blockInProbe', 700)
      assert.deepEqual(await cutAndJudge(service), new Set(['open']))
      await assertAllStayed()
    })

    itOnServe('when two of three packets that open a connection are lost', async (t) => {
      const [service, ...witnesses] = await cluster.reset()
      const lossFrom = ({ host }) => `ip saddr ${host.address} tcp flags syn numgen inc mod 3 lt 2 drop`
      setFirewall(service.host, ...witnesses.map(lossFrom))
      t.after(() => setFirewall(service.host))
      assert.deepEqual(await cutAndJudge(service), new Set(['open']))
      await assertAllStayed()
    })

    itOnServe('when a service at its connection limit loses its socket', async (t) => {
      const [service] = await cluster.reset()
      await service.ask('limitConnections', 0)
      t.after(() => service.ask('limitConnections', null))
      await cutAndJudge(service)
      await assertAllStayed()
      assert.notEqual(reportsOf(service, 'dropped').length, 0)
    })

    itOnServe('when its witnesses have no file descriptor left', async (t) => {
      const [service, ...witnesses] = await cluster.reset()
      for (const each of witnesses) await each.ask('useAllFiles')
      t.after(() => Promise.all(witnesses.map((each) => each.ask('releaseFiles'))))
      assert.deepEqual(await cutAndJudge(service), new Set(['unknown']))
      cluster.assertNoneRemoved()
    })

    itOnServe('when only a gateway reaches it, which also confirms its crash', async () => {
      // The search for witnesses is random, but it asks all of three candidates.
      await cluster.reset(2)
      const gateway = await cluster.add({ isGateway: true })
      await cluster.renew()
      const host = cluster.lab.takeHost()
      setFirewall(host, `ip saddr != ${gateway.host.address} drop`)
      const service = await cluster.add({ host })
      await cluster.untilWitnessed(service, [gateway])
      await cutAndJudge(service, { witnesses: [gateway] })
      await assertAllStayed()
      await cluster.untilWitnessed(service, [gateway])
      await kill(service)
      await cluster.untilCrashed(service)
    })

    for (const [name, mode] of [
      ['port forwarder', 'ends'],
      ['sidecar proxy', 'holds'],
    ]) {
      itOnServe(`behind a ${name}, which also hides a crash`, async () => {
        const witnesses = await cluster.reset(3)
        const host = cluster.lab.takeHost()
        const listensOn = SERVICE_PORT + 1
        const forwarder = [
          join(import.meta.dirname, 'forwarder.ts'),
          host.address,
          `${SERVICE_PORT}`,
          `${listensOn}`,
          mode,
        ]
        await cluster.lab.run(host, [process.execPath, ...forwarder]).ready()
        const service = await cluster.add({ host, listensOn })
        await cluster.untilWitnessed(service)
        await cutAndJudge(service)
        await assertAllStayed()

        await cluster.untilWitnessed(service)
        await kill(service)
        await cluster.untilAnswered(service, witnesses, { since: service.stoppedAt, count: 2 })
        assert.equal((await cluster.memberOf(service)).status, 'up')
      })
    }
  })
}

itInFullRun(
  'a service behind a firewall stays while only one complete list lacks it',
  { skip: missingLab() },
  async (t) => {
    const ttlMs = 6_000
    const lab = await openLab({ hosts: 2 })
    t.after(() => lab.close())
    await startFunction(lab, 'serve', { ttl: `${ttlMs}ms` })
    // While the observer's clock stands still, no list counts as a new one.
    const observer = await lab.startService({ hasStoppedClock: true })
    const host = lab.takeHost()
    setFirewall(host, 'drop')
    const service = await lab.startService({ host })
    await until('a failed probe', () => reportsOf(observer, 'answered').some(({ result }) => result === 'closed'))
    await lab.refuse([service])
    await lab.cut([service])
    await until('a complete list without the service', async () => {
      const { outcome, members } = JSON.parse((await lab.get('/v1/topologies/web/members')).text)
      return outcome === 'complete' && !members.some(({ address }) => address.host === host.address)
    })

    await observer.ask('advance', ttlMs)
    const renewals = reportsOf(observer, 'renewed').length
    await until('two more renewals', () => reportsOf(observer, 'renewed').length >= renewals + 2)
    assert.ok(observer.peers.has(host.address))
    // That a second list removes it shows that the first has counted.
    await observer.ask('advance', ttlMs)
    await until('the removal', () => !observer.peers.has(host.address))
  },
)
