import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { healthDocumentSchema } from '../../../core/protocol/verdict-documents.ts'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { nodesOf, reportOf } from '../../support/reports.ts'
import { topologiesOf } from '../../support/scripted.ts'
import { MEMBERS, setUp } from '../registry/registry-app.ts'

const NODES = nodesOf(3)
const [A, B, C] = NODES
const KINDS = {
  'Erlang nodes': (node, nodes) => ({ id: '1', report: reportOf(node, nodes) }),
  'JavaScript services': () => ({ id: '1', connectionless: true }),
}

// With this TTL, an hour takes 18 renewals.
const LONG_TTL_S = 600

/** A cluster that is connected. Its nodes renew every third of the TTL. */
async function start(bodyOf = KINDS['Erlang nodes'], { ttlS = 30, ...web } = {}, stores = { memory: openMemoryStore }) {
  const topologies = topologiesOf({ web: { sources: [{ registry: { ttl: `${ttlS}s` } }], ...web } })
  const stepS = ttlS / 3
  const { app, clock, put } = setUp({ topologies, stores })

  async function run(seconds: number, nodes: string[], body = bodyOf): Promise<void> {
    for (let passed = 0; passed < seconds; passed += stepS) {
      clock.pass(stepS * 1_000)
      for (const node of nodes) await put(node, body(node, nodes))
    }
  }

  async function health(query = '') {
    return healthDocumentSchema.parse(await (await app.request(`/v1/topologies/web/health${query}`)).json())
  }

  await run(2 * ttlS, NODES)
  return { topologies, app, clock, put, run, health }
}

/** A store that keeps its expired leases, as DynamoDB can for days. */
function neverDeleting(store) {
  const kept = new Map()
  async function read() {
    const { clock, leases } = await store.read()
    for (const lease of leases) kept.set(lease.member.node, lease)
    return { clock, leases: [...kept.values()] }
  }
  return { ...store, read }
}

describe('a node whose lease has expired without a leave', () => {
  for (const [kind, bodyOf] of Object.entries(KINDS)) {
    for (const web of [{}, { groupBy: 'basename' }]) {
      it(`makes the cluster degraded for an hour: ${kind} ${JSON.stringify(web)}`, async () => {
        const { app, run, health } = await start(bodyOf, { ...web, ttlS: LONG_TTL_S })
        await run(LONG_TTL_S + 3_400, [A, B])
        const { status, message, reasons, expired, lost } = await health()
        assert.deepEqual([status, reasons[0].code, expired], ['degraded', 'lease_expired', [C]])
        assert.deepEqual(lost, [{ node: C, ageMs: 4_000_000 }])
        assert.match(message, /^Expired without having left: app@n3\. .* run rollcall acknowledge\.$/)
        assert.equal((await app.request('/v1/topologies/web/health')).status, 424)
        await run(200, [A, B])
        const after = await health()
        assert.equal(after.status, 'connected')
        assert.ok(!JSON.stringify(after).includes(C))
      })
    }
  }

  it('is not named by a new instance that finds the lease long afterwards', async () => {
    let shared
    const open = async (options) => (shared ??= neverDeleting(await openMemoryStore(options)))
    const { topologies, clock, run } = await start(undefined, { ttlS: LONG_TTL_S }, { memory: open })
    await run(LONG_TTL_S + 3_800, [A, B])
    const { app } = setUp({ topologies, stores: { memory: open }, now: clock.now })
    const { status, expired } = await (await app.request('/v1/topologies/web/health')).json()
    assert.deepEqual([status, expired], ['connected', undefined])
  })

  it('is the first reason of a cluster that is not connected', async () => {
    const { run, health } = await start(undefined, { policy: { minPeers: 2 } })
    await run(40, [A, B])
    assert.deepEqual(
      (await health()).reasons.map(({ code, nodes }) => [code, ...nodes]),
      [['lease_expired', C], ['too_few_members']],
    )
  })

  const REMARKS = {
    'with minPeers: 0': [KINDS['JavaScript services'], { policy: { minPeers: 0 } }],
    'for cron.sh': [(node, nodes) => ({ id: 'cron-1', report: reportOf(node, nodes) }), {}],
  }
  for (const [name, [bodyOf, web]] of Object.entries(REMARKS)) {
    it(`is only a remark ${name}`, async () => {
      const { run, health } = await start(bodyOf, web)
      await run(60, [A, B])
      const { status, message, expired } = await health()
      assert.deepEqual([status, expired], ['connected', [C]])
      assert.match(message, /All 2 members .*\. Expired without having left: app@n3\. [^.]+\.$/)
    })
  }

  it('is not named once it has returned, even if it then leaves', async () => {
    const { app, run, health } = await start()
    await run(40, [A, B])
    await run(10, NODES)
    await app.request(`${MEMBERS}/${C}?id=1`, { method: 'DELETE' })
    await run(120, [A, B])
    assert.equal((await health()).message, 'All 2 members are connected to each other.')
  })
})

describe('a node that is connected without a lease', () => {
  const withDelisted = (node) => ({ id: '1', report: { ...reportOf(node, [A, B]), delisted: [C] } })

  it('is named for as long as its peers report it', async () => {
    const { run, health } = await start(undefined, { ttlS: LONG_TTL_S })
    await run(2 * LONG_TTL_S, [A, B], withDelisted)
    const loss = await health()
    assert.deepEqual([loss.status, loss.reasons[0].code], ['degraded', 'connected_without_lease'])
    await run(3_600, [A, B], withDelisted)
    const { status, message, expired } = await health()
    assert.deepEqual([status, expired], ['connected', [C]])
    assert.match(message, /each other\. Still connected, but without a lease: app@n3\./)
    await run(10, [A, B])
    assert.equal((await health()).expired, undefined)
  })

  it('is named by a report that comes right after another', async () => {
    const { put, run, health } = await start(undefined, { ttlS: LONG_TTL_S })
    await run(LONG_TTL_S + 3_800, [A, B])
    await put(A, withDelisted(A))
    assert.deepEqual((await health()).expired, [C])
  })

  it('is not named while the nodes return after an outage', async () => {
    const { clock, run, health } = await start()
    clock.pass(600_000)
    await run(10, [A, B], withDelisted)
    assert.equal((await health()).expired, undefined)
  })

  it('is not named while it is a member, although the reports are behind', async () => {
    const { run, health } = await start()
    await run(10, [A, B], withDelisted)
    assert.equal((await health()).expired, undefined)
  })
})
