// Crashes that must show long before a lease expires.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { missingCommit, unpackSource } from '../../support/released-source.ts'
import { itInFullRun, itInFullRunOr } from '../../support/suites.ts'
import { until } from '../../support/until.ts'
import { type Cluster, openCluster } from './cluster.ts'
import { kill, killWithNamespace, powerOff } from './crashes.ts'
import { missingLab } from './lab.ts'

const skip = missingLab()

for (const kind of ['serve', 'workerd'] as const) {
  // For the crashes in which the host plays no part.
  const itOnServe = itInFullRunOr(kind === 'serve')

  describe(`on ${kind}, all peers drop a service`, { skip }, () => {
    let cluster: Cluster
    before(async () => (cluster = await openCluster(kind, { hosts: 24 })))
    after(() => cluster.lab.close())

    for (const [name, crash] of Object.entries({ 'kill -9': kill, 'the end of its namespace': killWithNamespace })) {
      it(`after ${name}`, async () => {
        const [victim] = await cluster.reset()
        await crash(victim)
        await cluster.untilCrashed(victim)
        cluster.assertNoneRemoved()
      })
    }

    it('when two of its three witnesses die with it', async () => {
      const [, ...victims] = await cluster.reset()
      await Promise.all(victims.map(kill))
      for (const victim of victims) await cluster.untilCrashed(victim)
      cluster.assertNoneRemoved()
    })

    itOnServe('when two of its three witnesses are frozen', async () => {
      const [victim, observer, ...frozen] = await cluster.reset()
      for (const each of frozen) each.signal('SIGSTOP')
      await kill(victim)
      await cluster.untilCrashed(victim, [observer]).finally(() => frozen.map((each) => each.signal('SIGCONT')))
      await cluster.untilCrashed(victim, frozen)
      cluster.assertNoneRemoved()
    })

    itOnServe('after all its first witnesses have left', async () => {
      const [victim, ...first] = await cluster.reset()
      const successor = await cluster.add()
      await cluster.renew()
      for (const each of first) await cluster.remove(each)
      await cluster.untilWitnessed(victim, [successor])
      await kill(victim)
      await cluster.untilCrashed(victim)
    })

    itOnServe('that has restarted at the address of a crashed one, but only when it crashes too', async () => {
      const [first, ...peers] = await cluster.reset()
      await kill(first)
      await cluster.untilCrashed(first)
      const second = await cluster.add({ host: first.host })
      await cluster.untilListed()
      await cluster.untilWitnessed(second)
      await cluster.untilAnswered(second, peers)
      assert.equal((await cluster.memberOf(second)).status, 'up')
      await kill(second)
      await cluster.untilCrashed(second)
      assert.deepEqual(
        cluster.lab.removals.filter(({ peer, isWrong }) => peer === second && isWrong),
        [],
      )
    })

    itOnServe('of node:cluster when its last worker dies, and not before', async () => {
      const witnesses = await cluster.reset(3)
      const service = await cluster.add({ script: join(import.meta.dirname, 'primary.ts') })
      const isWitnessOfBoth = (each) =>
        cluster.resultsFor(service, each, 0).filter((result) => result === 'open').length >= 2
      await cluster.waitFor('the witnesses of both workers', () => witnesses.every(isWitnessOfBoth))
      await cluster.renew(witnesses)
      const since = Date.now()
      await service.ask('killWorker')
      await cluster.untilAnswered(service, witnesses, { since, count: 2 })
      cluster.assertNoneRemoved()

      service.stoppedAt = Date.now()
      await service.ask('killWorker')
      await cluster.untilCrashed(service)
    })

    itOnServe('if one of them, or the service, runs the last release', { skip: missingCommit() }, async () => {
      const [victim, ...witnesses] = await cluster.reset()
      const { root } = unpackSource(cluster.lab.directory)
      const released = await cluster.add({ client: join(root, 'clients/typescript/index.ts') })
      await cluster.untilListed()
      await cluster.untilWitnessed(released)
      await kill(victim)
      await cluster.untilCrashed(victim)

      await cluster.untilWitnessed(released, witnesses)
      await kill(released)
      await cluster.untilCrashed(released)
      cluster.assertNoneRemoved()
    })
  })
}

itInFullRun('a crash wakes a hibernated Durable Object, which still knows the witnesses', { skip }, async (t) => {
  // workerd evicts an object after 10 idle seconds, and nothing shows that without waking it. On a busy machine it may
  // be late, so an attempt counts only if the crash has started the object anew.
  let hasWoken = false
  for (let idleMs = 12_000; !hasWoken; idleMs *= 2) {
    assert.ok(idleMs < 100_000, 'the object never hibernates')
    const cluster = await openCluster('workerd', { hosts: 2 })
    t.after(() => cluster.lab.close())
    const countStarts = async () => JSON.parse((await cluster.lab.get('/usage')).text).objectStarts
    const [victim] = await cluster.reset(2)
    await setTimeout(idleMs)
    const starts = await countStarts()
    await kill(victim)
    await cluster.untilCrashed(victim)
    hasWoken = (await countStarts()) > starts
  }
})

it('suspect hides a host without power from its caller only, until the host is back', { skip }, async (t) => {
  const cluster = await openCluster('serve', { hosts: 4 })
  t.after(() => cluster.lab.close())
  const [victim, slow] = await cluster.reset(2)
  const caller = await cluster.add({ live: false })
  await cluster.untilListed()
  slow.signal('SIGSTOP')
  await powerOff(victim)
  for (const { host } of [slow, victim]) await caller.ask('suspect', host.address)
  await until('the caller to hide the host', () => !caller.peers.has(victim.host.address))
  slow.signal('SIGCONT')
  await cluster.renew([slow])
  assert.ok(slow.peers.has(victim.host.address))
  assert.equal((await cluster.memberOf(victim)).status, 'up')

  victim.host.reboot()
  await cluster.add({ host: victim.host })
  await cluster.untilListed()
  cluster.assertNoneRemoved()
})
