import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { apart, nodesOf, reportOf, WHOLE, type Wiring } from '../../support/reports.ts'
import { MEMBERS, setUp } from '../registry/registry-app.ts'

const NODES = nodesOf(4)
const [A, B, C, D] = NODES
const LOST_ADVICE =
  'Such a node has died, or cannot reach the function. Restart or replace it. If it is gone permanently, run rollcall acknowledge.'
const COOKIE = { code: 'cookie_rejected', unexpected: true }

/** A cluster that is connected. Only its nodes call the function. */
async function start(options = {}) {
  const { app, clock, log, put } = setUp(options)
  const ids = new Map(NODES.map((node) => [node, 'first']))

  async function run(seconds: number, wiring: Wiring = WHOLE, nodes = NODES): Promise<void> {
    for (let passed = 0; passed < seconds; passed += 5) {
      clock.pass(5_000)
      for (const node of nodes) await put(node, { id: ids.get(node), report: reportOf(node, nodes, wiring) })
    }
  }

  /** The changes that were logged since the last call. */
  function changes(): string[] {
    const lines = log.lines.splice(0).filter(({ fields }) => /^(node|health)_/.test(String(fields.type)))
    for (const { fields } of lines) assert.equal(fields.topology, 'web')
    return lines.map(({ level, fields, message }) => `${level} ${String(fields.type)}: ${message}`)
  }

  await run(60)
  const leave = (node: string) => app.request(`${MEMBERS}/${node}?id=${ids.get(node)}`, { method: 'DELETE' })
  return { app, clock, put, ids, run, leave, changes, first: changes() }
}

describe("a function's log", () => {
  it('has each registration, and nothing more at rest', async () => {
    const { first, run, changes } = await start()
    assert.deepEqual(
      first,
      NODES.map((node) => `info node_registered: ${node} registered`),
    )
    await run(300)
    assert.deepEqual(changes(), [])
  })

  it('has a deploy and a scale-down without a warning or an expiry', async () => {
    const { ids, run, leave, changes } = await start()
    await leave(A)
    await leave(A)
    ids.set(A, 'second')
    await run(20)
    await leave(D)
    await run(200, WHOLE, [A, B, C])
    assert.deepEqual(changes(), [
      `info node_left: ${A} left`,
      `info node_registered: ${A} registered`,
      `info node_left: ${D} left`,
    ])
  })

  it('tells a restart without a leave from a deploy', async () => {
    const { ids, run, changes } = await start()
    ids.set(A, 'second')
    await run(20)
    assert.deepEqual(changes(), [`info node_registered: ${A} registered with a new id, without having left`])
  })

  it('has each expiry once, with the time of the last renewal', async () => {
    const { clock, run, changes } = await start()
    for (let round = 0; round < 2; round++) {
      // An earlier renewal would not be stored.
      clock.pass(5_000)
      await run(5)
      const renewedAt = new Date(clock.now()).toISOString()
      await run(200, WHOLE, [A, B, C])
      assert.deepEqual(changes(), [
        `info node_expired: ${D} expired without having left: its last renewal was at ${renewedAt}`,
        `warn health_degraded: cluster is degraded: Expired without having left: ${D}. ${LOST_ADVICE}`,
      ])
      await run(15)
      const [registered, ...verdicts] = changes()
      assert.equal(registered, `info node_registered: ${D} registered`)
      assert.match(verdicts.at(-1), /^info health_recovered/)
    }
  })

  it('has the expiry of a whole cluster, one ttl after whatever request comes hours later', async () => {
    const { app, clock, put, changes } = await start()
    clock.pass(8 * 3_600_000)
    await put(A, { id: 'second' })
    clock.pass(30_000)
    await app.request(MEMBERS)
    assert.deepEqual(
      changes().map((line) => line.split(' ', 3).join(' ')),
      [
        `info node_expired: ${A}`,
        `info node_registered: ${A}`,
        ...[B, C, D].map((node) => `info node_expired: ${node}`),
      ],
    )
  })

  for (const seconds of [20, 45, 70, 600]) {
    it(`has no expiry after an outage of ${seconds} s, except that of a node that has died meanwhile`, async () => {
      const { app, clock, run, changes } = await start()
      clock.pass(seconds * 1_000)
      await app.request('/v1/topologies/web/health')
      await run(90, WHOLE, [A, B, C])
      const lines = changes().filter((line) => !line.endsWith('registered again, without having restarted'))
      assert.equal(lines.length, 2)
      assert.match(lines[0], /^info node_expired: app@n4 expired without having left: [^.]+\.\d+Z$/)
      assert.match(lines[1], /^warn health_degraded: .* left: app@n4\. /)
    })
  }

  it('has no expiry while the store refuses writes, or afterwards', async () => {
    let isFull = false
    async function open(options) {
      const store = await openMemoryStore(options)
      return { ...store, change: async (node, decide) => (isFull ? assert.fail('full') : store.change(node, decide)) }
    }
    const { app, run, changes } = await start({ stores: { memory: open } })
    isFull = true
    for (let round = 0; round < 30; round++) {
      await run(10)
      await app.request(MEMBERS)
    }
    isFull = false
    await run(120)
    assert.deepEqual(
      changes(),
      NODES.map((node) => `info node_registered: ${node} registered again, without having restarted`),
    )
  })

  it('gives the nodes their ttl from the first return, if a monitor has got through before them', async () => {
    const { app, clock, run, changes } = await start()
    clock.pass(600_000)
    await app.request(MEMBERS)
    clock.pass(20_000)
    await run(20, WHOLE, [A])
    await run(60)
    assert.doesNotMatch(changes().join(), /node_expired/)
  })

  it('has no expiry from an instance that was frozen while the node returned and left', async () => {
    let shared
    const stores = { memory: (options) => (shared ??= openMemoryStore(options)) }
    const { app, clock, run, leave } = await start({ stores })
    const frozen = setUp({ stores, now: clock.now })
    clock.pass(600_000)
    await frozen.app.request(MEMBERS)
    await run(10)
    await leave(D)
    await run(200, WHOLE, [A, B, C])
    for (const each of [app, frozen.app]) await each.request(MEMBERS)
    assert.doesNotMatch(JSON.stringify(frozen.log.lines), /node_expired/)
  })

  it('does not blame the nodes if none has returned', async () => {
    const { app, clock, changes } = await start()
    for (let minute = 0; minute < 3; minute++) {
      clock.pass(60_000)
      await app.request(MEMBERS)
    }
    const lines = changes().filter((line) => line.includes(' node_'))
    assert.equal(lines.length, NODES.length)
    for (const line of lines)
      assert.match(line, /node_expired: .*either all have stopped, or none can reach the function/)
  })

  it('has a lasting fault once, a second fault beside it, and the recovery', async () => {
    const { run, changes } = await start()
    const cookie = `${D} is out of the cluster: the cookies differ (cookie_rejected).`
    await run(300, apart([[D]], COOKIE))
    assert.deepEqual(changes(), [`warn health_degraded: cluster is degraded: ${cookie}`])
    const closedPort = apart([[C]], { code: 'port_unreachable', unexpected: true })
    await run(60, (from, to) => apart([[D]], COOKIE)(from, to) ?? closedPort(from, to))
    assert.match(changes().at(-1), /^warn health_degraded: (?=.*n3 is out .*port_unreachable)(?=.*cookie_rejected)/)
    await run(60)
    assert.equal(
      changes().at(-1),
      'info health_recovered: cluster has recovered: All 4 members are connected to each other.',
    )
  })

  it('does not call a cluster recovered whose health is unknown', async () => {
    const { app, clock, run, changes } = await start()
    await run(30, apart([[D]], COOKIE))
    changes()
    clock.pass(120_000)
    await app.request('/v1/topologies/web/health')
    const verdicts = changes().filter((line) => line.includes(' health_'))
    assert.match(verdicts.join('\n'), /^info health_unknown: .*all registered nodes have expired\.$/)
  })
})
