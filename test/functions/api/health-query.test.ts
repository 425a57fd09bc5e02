import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { FRESH_WAIT_MS } from '../../../functions/cache/deadline.ts'
import { apart, nodesOf, reportOf, WHOLE, type Wiring } from '../../support/reports.ts'
import { complete, createScripted, topologiesOf } from '../../support/scripted.ts'
import { MEMBERS, refusal, setUp } from '../registry/registry-app.ts'

const HEALTH = '/v1/topologies/web/health'
const NODES = nodesOf(3)

describe('GET health', { timeout: 60_000 }, () => {
  it('has the status 424 unless the cluster is connected, and the same body with ?strict=false', async () => {
    const { app, clock, put } = setUp()
    async function run(wiring: Wiring): Promise<void> {
      for (let round = 0; round < 8; round++) {
        clock.pass(5_000)
        for (const node of NODES) await put(node, { id: '1', report: reportOf(node, NODES, wiring) })
      }
    }
    async function verdict(): Promise<unknown[]> {
      const [strict, lenient] = [await app.request(HEALTH), await app.request(`${HEALTH}?strict=false`)]
      const body = await strict.json()
      assert.deepEqual([lenient.status, await lenient.json()], [200, body])
      return [strict.status, body.status]
    }
    await run(apart([[NODES[0]]], { code: 'cookie_rejected', unexpected: true }))
    assert.deepEqual(await verdict(), [424, 'degraded'])
    await run(WHOLE)
    assert.deepEqual(await verdict(), [200, 'connected'])
    clock.pass(20_000)
    assert.deepEqual(await verdict(), [424, 'unknown'])
  })

  it('stays 200 between the runs of a rare cron job', async () => {
    const { app, clock, put } = setUp({
      topologies: topologiesOf({ web: { sources: [{ registry: { ttl: '30m' } }] } }),
    })
    for (let minute = 0; minute < 60; minute++) {
      if (minute % 10 === 0) for (const node of NODES) await put(node, { id: '1', report: reportOf(node, NODES) })
      // A new registry is partial for one TTL.
      assert.equal((await app.request(`${HEALTH}?strict`)).status, minute < 30 ? 424 : 200, `minute ${minute}`)
      clock.pass(60_000)
    }
  })

  it('takes the usual forms of a flag, and refuses any other', async () => {
    const { app } = setUp()
    const statusOf = async (query: string) => (await app.request(`${HEALTH}?${query}`)).status
    for (const query of ['strict=', 'strict=true', 'strict=True', 'strict=1', 'strict&t=1', 't=1&strict']) {
      assert.equal(await statusOf(query), 424, query)
    }
    for (const query of ['strict=false', 'strict=0']) assert.equal(await statusOf(query), 200, query)
    assert.deepEqual(await refusal(app.request(`${HEALTH}?strict=ture`)), [400, 'bad_query'])
  })

  it('has the status 424 while fewer members are up than the monitor expects, for that monitor only', async () => {
    const { app, clock, put } = setUp()
    async function run(nodes: string[]): Promise<void> {
      for (let round = 0; round < 10; round++) {
        clock.pass(5_000)
        for (const node of nodes) await put(node, { id: '1', report: reportOf(node, nodes) })
      }
    }
    async function verdict(query: string): Promise<unknown[]> {
      const response = await app.request(`${HEALTH}?${query}`)
      const { status, reasons } = await response.json()
      return [response.status, status, ...reasons.map(({ code, message }) => `${code}: ${message}`)]
    }
    const tooFew = 'too_few_members: Too few members are up: expected 3, got 1.'
    await run(NODES)
    for (const count of [2, 3]) assert.deepEqual(await verdict(`strict&members=${count}`), [200, 'connected'])
    for (const node of NODES.slice(1)) await app.request(`${MEMBERS}/${node}?id=1`, { method: 'DELETE' })
    await run([NODES[0]])
    assert.deepEqual(await verdict('strict&members=3'), [424, 'unknown', tooFew])
    assert.deepEqual(await verdict('members=3'), [424, 'unknown', tooFew])
    assert.deepEqual(await verdict('members=3&strict=false'), [200, 'unknown', tooFew])
    assert.deepEqual(await verdict(''), [200, 'connected'])
  })

  it('refuses a size that is not a number of members', async () => {
    for (const size of ['', 'three', '-1', '2.5', '1e3', '3,4']) {
      assert.deepEqual(await refusal(setUp().app.request(`${HEALTH}?strict&members=${size}`)), [400, 'bad_query'], size)
    }
  })

  it('logs no warning for a 424', async () => {
    const { app, log } = setUp()
    await app.request(`${HEALTH}?strict`)
    assert.equal(log.lines.find(({ fields }) => fields.status === 424).level, 'info')
  })

  it('waits for a slow source if nobody else has called lately', async (t) => {
    const scripted = createScripted(complete())
    const topologies = topologiesOf({ web: { sources: [{ static: { nodes: NODES } }], policy: { minPeers: 0 } } })
    const { app, clock } = setUp({ topologies, loaders: { static: async () => scripted.source } })
    await app.request(HEALTH)
    clock.pass(60_000)
    const slow = Promise.withResolvers<void>()
    scripted.say((context) => slow.promise.then(() => complete()(context)))
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const response = app.request(`${HEALTH}?strict`)
    await setImmediate()
    t.mock.timers.tick(2 * FRESH_WAIT_MS)
    await setImmediate()
    slow.resolve()
    assert.equal((await response).status, 200)
  })
})

it("a typo in a monitor's query fails it, but a cache buster does not", async () => {
  const { app } = setUp()
  const typos = [
    'strict?members=3',
    'strict&member=3',
    'strict&amp;members=3',
    'strict%26members=3',
    '?strict',
    'Strict',
    'groups=shop',
  ]
  for (const query of typos)
    assert.deepEqual(await refusal(app.request(`${HEALTH}?${query}`)), [400, 'bad_query'], query)
  assert.equal((await app.request(`${HEALTH}?strict&members=3&_=17&cb=member`)).status, 424)
})

describe('a topology with groups', () => {
  const OLD = ['shop-41@n1', 'shop-41@n2']
  const NEW = ['shop-42@n3', 'shop-42@n4', 'shop-42@n5']

  function start() {
    const web = { groupBy: 'basename', sources: [{ registry: {} }] }
    const { app, clock, put } = setUp({ topologies: topologiesOf({ web }) })

    async function run(groups: string[][], wiring = WHOLE): Promise<void> {
      for (let round = 0; round < 10; round++) {
        clock.pass(5_000)
        for (const nodes of groups) {
          for (const node of nodes) await put(node, { id: '1', report: reportOf(node, nodes, wiring) })
        }
      }
    }

    async function verdict(query: string): Promise<string> {
      const response = await app.request(`${HEALTH}?${query}`)
      return `${response.status} ${(await response.json()).message}`
    }

    return { app, put, run, verdict }
  }

  it('counts the largest group for ?members=', async () => {
    const { run, verdict } = start()
    await run([OLD, NEW])
    assert.match(await verdict('members=3'), /^200 /)
    assert.equal(await verdict('members=4'), '424 Too few members are up in the largest group: expected 4, got 3.')
  })

  it('lets a deploy script wait for the new build', async () => {
    const { run, verdict } = start()
    await run([OLD])
    assert.equal(await verdict('group=shop-42'), '424 No member of the group shop-42 is up.')
    await run([OLD, NEW.slice(0, 1)])
    assert.equal(await verdict('group=shop-42&members=2'), '424 Too few members are up: expected 2, got 1.')
    await run([OLD, NEW])
    assert.equal(
      await verdict('group=shop-42&members=3'),
      '200 Group shop-42: All 3 members are connected to each other.',
    )
  })

  it('judges a group by its own faults and losses', async () => {
    const { run, verdict } = start()
    await run([OLD, NEW], apart([[OLD[0]]], { code: 'cookie_rejected', unexpected: true }))
    assert.match(await verdict('group=shop-41'), /^424 .*cookies differ/)
    assert.match(await verdict('group=shop-42'), /^200 /)
    await run([OLD.slice(1), NEW])
    assert.match(await verdict('group=shop-41'), /^424 Expired without having left: shop-41@n1\./)
    assert.match(await verdict('group=shop-42'), /^200 /)
  })

  it('fails for each group that has merged with another', async () => {
    const { put, run, verdict } = start()
    await run([OLD, NEW])
    await put(OLD[0], { id: '1', report: { ...reportOf(OLD[0], OLD), otherGroups: ['shop-42'] } })
    await put(NEW[0], { id: '1', report: { ...reportOf(NEW[0], NEW), otherGroups: ['shop-41'] } })
    assert.match(await verdict('group=shop-42'), /^424 The groups shop-41, shop-42 have merged/)
  })

  it('refuses a group that is no basename, and any group in a topology without groupBy', async () => {
    for (const group of ['', 'shop-42@n3', 'shop%2042']) {
      assert.deepEqual(await refusal(start().app.request(`${HEALTH}?group=${group}`)), [400, 'bad_query'], group)
    }
    assert.deepEqual(await refusal(setUp().app.request(`${HEALTH}?group=app`)), [400, 'bad_query'])
  })
})
