// The requests of clients in a situation that does not change, and that a change still reaches them.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { buildApp } from '../../../../functions/api/app.ts'
import { openMemoryStore } from '../../../../functions/stores/memory.ts'
import { COOKIE } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { defaultRelease as otp } from '../../../support/otp.ts'
import { complete, createMemoryLog, createScripted, topologiesOf } from '../../../support/scripted.ts'
import { until } from '../../../support/until.ts'
import { labSuite, logOf, openLab, PATIENT, statusOf, untilDialsFail, untilStatus } from './client-lab.ts'

// Three renewals outlast the polling interval, at which a node that does not rest would plan.
const TTL = '12s'
const RENEWALS = 3

/** A function with a registry and a second source. It notes each request, and `refuse` may respond in its place. */
async function setUp(t: TestContext, { ttl = TTL, hasLongPoll = true, hasRegistry = true } = {}) {
  const second = createScripted(complete())
  const requests: string[] = []
  const front = { refuse: (_method: string): Response | undefined => undefined }
  const sources = [...(hasRegistry ? [{ registry: { ttl } }] : []), { static: { nodes: [] } }]
  let store
  let app

  function deploy(policy = {}): void {
    app = buildApp({
      topologies: topologiesOf({ web: { sources, policy } }),
      auth: 'none',
      loaders: { static: async () => second.source },
      stores: { memory: (given) => (store ??= openMemoryStore(given)) },
      longPoll: hasLongPoll ? t.signal : undefined,
      log: createMemoryLog(),
    })
  }

  async function fetch(path: string, init: RequestInit): Promise<Response> {
    requests.push(init.method)
    return front.refuse(init.method) ?? (await app.request(path, init))
  }

  /** Waits until the nodes only renew, while `meanwhile` is repeated. */
  async function untilRest(nodes: number, meanwhile = async () => {}): Promise<void> {
    const before = requests.length
    async function isResting(): Promise<boolean> {
      await meanwhile()
      const lastOther = requests.findLastIndex((method) => method !== 'PUT')
      return requests.length - Math.max(before, lastOther + 1) >= RENEWALS * nodes
    }
    await until('only renewals', isResting, { intervalMs: 500, hint: () => requests.join() })
  }

  deploy()
  const health = async () => await (await app.request('/v1/topologies/web/health')).json()
  return { lab: await openLab(t, otp, { fetch }), second, requests, front, deploy, untilRest, health }
}

describe('a registered client', labSuite(otp), () => {
  it('only renews when it is alone, under a probe, and beside a peer that has deregistered', async (t) => {
    const { lab, requests, untilRest } = await setUp(t)
    const [one] = await lab.cluster([1])
    const probes = [await lab.boot(3, { client: 'none', flags: ['-hidden'] }), await lab.boot(4, { client: 'none' })]
    await untilRest(1, async () => {
      for (const probe of probes) {
        await probe.evaluate(`#{} = erpc:call('${one.node}', rollcall, status, []), disconnect_node('${one.node}')`)
      }
    })
    await Promise.all(probes.map((probe) => probe.kill()))
    const two = await lab.boot(2)
    await lab.start(two)
    await untilFullMesh([one, two])
    await two.evaluate('rollcall:leave()')
    await untilRest(1)
    assert.ok(!requests.includes('GET'), requests.join())
  })

  it('only renews beside a wrong cookie, which the health names, and connects when it is corrected', async (t) => {
    const { lab, requests, untilRest, health } = await setUp(t)
    const peers = await lab.cluster([1, 2])
    const wrong = await lab.boot(3, { cookie: 'wrong' })
    await lab.start(wrong)
    await untilStatus(wrong, 'sources', /"registry">> => <<"complete/)
    await untilRest(3)
    assert.match((await health()).message, /is out .*cookie_rejected/)
    await wrong.evaluate(`erlang:set_cookie(${COOKIE})`)
    await untilFullMesh([...peers, wrong])
    assert.ok(!requests.includes('GET'), requests.join())
  })

  it('learns from its renewals of a listed node without a client, and of a new policy', async (t) => {
    const { lab, second, deploy, untilRest } = await setUp(t)
    const [one] = await lab.cluster([1])
    const passive = await lab.boot(2, { client: 'none' })
    await untilRest(1)
    second.say(complete(passive.node))
    await untilFullMesh([one, passive])
    await untilRest(1)
    deploy({ minPeers: 2 })
    await untilStatus(one, 'formed', 'false')
  })

  it('learns from a plan that its killed peer is delisted', async (t) => {
    const { lab, requests } = await setUp(t)
    const [one, two] = await lab.cluster([1, 2])
    await two.kill()
    await untilDialsFail(one, 1)
    await untilStatus(one, 'troubles', '#{}')
    assert.ok(!requests.includes('GET'), requests.join())
  })

  it('long-polls if its lease is longer than the default', async (t) => {
    const { lab, requests } = await setUp(t, { ttl: '5m' })
    await lab.cluster([1])
    await until('a long poll', () => requests.includes('GET'))
  })

  it('retries only its renewal while every call is refused, and plans when that ends', async (t) => {
    const { lab, front, untilRest } = await setUp(t)
    const [one] = await lab.cluster([1])
    front.refuse = () => new Response('error code: 1027', { status: 429 })
    await untilStatus(one, 'troubles', /plan/)
    await untilRest(1)
    assert.match(await logOf(one), /WARNING.*\n.*1027/)
    front.refuse = () => undefined
    await untilStatus(one, 'troubles', '#{}')
  })

  it('logs no warning if a deploy of the function fails one call of each kind', async (t) => {
    const { lab, front, untilRest } = await setUp(t)
    const [one] = await lab.cluster([1])
    const methods = new Set(['PUT', 'POST'])
    front.refuse = (method) => (methods.delete(method) ? new Response('Bad gateway.', { status: 502 }) : undefined)
    await until('both failures', () => methods.size === 0)
    await untilRest(1)
    assert.equal(await statusOf(one, 'troubles'), '#{}')
    assert.doesNotMatch(await logOf(one), /WARNING/)
  })

  it('starts with its peer and without a warning, although its first calls get a long Retry-After', async (t) => {
    const { lab, front } = await setUp(t, { ttl: '5m', hasLongPoll: false })
    const [one] = await lab.cluster([1])
    await one.evaluate('sys:suspend(rollcall_lease), sys:suspend(rollcall_agent)')
    const methods = new Set(['PUT', 'POST'])
    const refusal = { status: 503, headers: { 'Retry-After': '3600' } }
    front.refuse = (method) => (methods.delete(method) ? new Response('Try later.', refusal) : undefined)
    const two = await lab.boot(2)
    await lab.start(two, PATIENT)
    assert.deepEqual([await statusOf(two, 'joined'), await two.evaluate('length(nodes())')], ['true', '1'])
    assert.doesNotMatch(await logOf(two), /WARNING/)
  })
})

describe('a client that does not register', labSuite(otp), () => {
  it('redials a wrong cookie without plans, and makes no long poll on a host that has none', async (t) => {
    const { lab, second, requests } = await setUp(t, { hasLongPoll: false, hasRegistry: false })
    second.say(complete(lab.name(1), lab.name(2)))
    await lab.boot(2, { client: 'none', cookie: 'wrong' })
    const [one] = await lab.cluster([1], {}, 'register => false')
    await until('three dials without a plan', async () => {
      const before = requests.length
      await untilDialsFail(one, 3)
      return requests.length === before
    })
    assert.ok(!requests.includes('GET'), requests.join())
  })
})
