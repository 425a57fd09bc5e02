import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { buildApp } from '../../../functions/api/app.ts'
import { createMemoryLog } from '../../support/scripted.ts'
import { OPTIONS, openServices } from './services.ts'

const GATEWAY = { address: null }

describe('a gateway', () => {
  it("gets the list and its changes, and is in nobody's", async (t) => {
    const world = openServices(t)
    const gateways = [await world.start(0, GATEWAY), await world.start(0, { ...GATEWAY, name: 'gateway' })]
    assert.deepEqual((await world.client.members()).members, [])
    const [first, killed] = await world.startAll(1, 2)
    assert.deepEqual([gateways[0].ports(), first.ports()], [[1, 2], [2]])
    killed.isCutOff = true
    await world.clock.advance(90_000)
    for (const { cluster, ports, log } of gateways) {
      assert.deepEqual([cluster.self, cluster.error, ports(), log.lines], [undefined, undefined, [1], []])
    }
  })

  it('loses the last service if that crashes', async (t) => {
    const world = openServices(t)
    const gateway = await world.start(0, GATEWAY)
    const [killed] = await world.startAll(1)
    killed.isCutOff = true
    await world.clock.advance(60_000)
    assert.deepEqual(gateway.removed, [1])
    const { reasons } = await world.client.health()
    assert.deepEqual(
      reasons.map(({ code }) => code),
      ['lease_expired', 'no_members'],
    )
  })

  it('counts for neither ?members=, minPeers, hosts nor a plan', async (t) => {
    const world = openServices(t, { topology: { hosts: ['10.0.0.0/24'], policy: { minPeers: 1 } } })
    const health = async (query) => await (await world.fetch(`${OPTIONS.url}/v1/topologies/web/health?${query}`)).json()
    await world.start(0, GATEWAY)
    await world.startAll(1)
    assert.equal((await health('')).reasons[0].code, 'too_few_members')
    await world.start(2)
    await world.client.register({ node: 'edge@203.0.113.9', id: '1', gateway: true })
    const [enough, tooFew] = [await health('members=2'), await health('members=3')]
    assert.deepEqual([enough.status, enough.members.length, tooFew.status], ['connected', 2, 'unknown'])
    const { connect, events } = await world.client.plan({ self: 'service-1@10.0.0.1', connected: [] })
    assert.deepEqual([connect.length, events.filter(({ type }) => type !== 'member_listed')], [1, []])
  })

  it("is in neither the health nor the function's log when it starts, leaves or crashes", async (t) => {
    const log = createMemoryLog()
    const world = openServices(t, { build: (given) => buildApp({ ...given, log }) })
    const [leaving, killed] = [await world.start(0, GATEWAY), await world.start(0, GATEWAY)]
    await world.startAll(1, 2)
    await world.clock.advance(60_000)
    await leaving.cluster.leave()
    killed.isCutOff = true
    await world.clock.advance(60_000)
    const { status, expired } = await world.client.health()
    assert.deepEqual([status, expired], ['connected', undefined])
    const history = log.lines.map(({ message }) => message).filter((message) => message.includes('@'))
    assert.deepEqual(history, ['service-1@10.0.0.1 registered', 'service-2@10.0.0.1 registered'])
  })

  it('holds a lease, which uses the quota', async (t) => {
    const world = openServices(t, { topology: { policy: { maxMembers: 2 } } })
    const gateway = await world.start(0, GATEWAY)
    await world.startAll(1)
    const [refused] = await Promise.all([world.start(2), world.clock.advance(5_000)])
    assert.equal(refused.cluster.error.code, 'registry_full')
    await gateway.cluster.leave()
    await world.clock.advance(90_000)
    assert.deepEqual([refused.ports(), gateway.requests.at(-1), gateway.log.lines], [[1], 'DELETE', []])
  })
})
