// The requests of clients at rest and beside another node's change, and that a change still reaches them.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { buildApp } from '../../../../functions/api/app.ts'
import { openMemoryStore } from '../../../../functions/stores/memory.ts'
import { COOKIE } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { defaultRelease as otp } from '../../../support/otp.ts'
import { missingCommit } from '../../../support/released-source.ts'
import { complete, createMemoryLog, createScripted, topologiesOf } from '../../../support/scripted.ts'
import { itInFullRun, itInFullRunOr } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import type { Peer } from '../erlang.ts'
import { failedDials, labSuite, logOf, openLab, PATIENT, statusOf, untilDialsFail, untilStatus } from './client-lab.ts'
import { loadChanged } from './erlang-client.ts'

// Three renewals outlast the polling interval, at which a node that does not rest would plan.
const TTL = '12s'
const RENEWALS = 3

/** A function with a registry and a second source. It notes each request, and `refuse` may respond in its place. */
async function setUp(t: TestContext, { ttl = TTL, hasLongPoll = true, hasRegistry = true } = {}) {
  const second = createScripted(complete())
  const requests: string[] = []
  const calls: { method: string; node: string }[] = []
  const front = { refuse: (_method: string): Response | undefined => undefined }
  const sources = [...(hasRegistry ? [{ registry: { ttl } }] : []), { static: { nodes: [] } }]
  let store
  let app

  function deploy(policy = {}, web = {}): void {
    app = buildApp({
      topologies: topologiesOf({ web: { sources, policy, ...web } }),
      auth: 'none',
      loaders: { static: async () => second.source },
      stores: { memory: (given) => (store ??= openMemoryStore(given)) },
      longPoll: hasLongPoll ? t.signal : undefined,
      log: createMemoryLog(),
    })
  }

  async function fetch(path: string, init: RequestInit): Promise<Response> {
    requests.push(init.method)
    const node = init.method === 'POST' ? JSON.parse(Buffer.from(init.body)).self : /members\/([^?]+)/.exec(path)?.[1]
    calls.push({ method: init.method, node: decodeURIComponent(node) })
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

  /** Runs `work` while a node's renewals are held back, and returns the methods of its requests meanwhile. */
  async function betweenRenewals(peer: Peer, work: () => Promise<unknown>): Promise<string[]> {
    await peer.evaluate('sys:suspend(rollcall_lease, infinity)')
    const before = calls.length
    await work()
    const own = calls.slice(before).filter(({ node }) => node === peer.node)
    await peer.evaluate('sys:resume(rollcall_lease)')
    return own.map(({ method }) => method)
  }

  /** Starts registered nodes, which the second source lists too, and waits until nothing is left to change. */
  async function settled(numbers: readonly number[]): Promise<Peer[]> {
    second.say(complete(...numbers.map(lab.name)))
    const peers = await lab.cluster(numbers)
    for (const peer of peers) await untilStatus(peer, 'sources', /"registry">> => <<"complete/)
    await untilRest(peers.length)
    return peers
  }

  deploy()
  const lab = await openLab(t, otp, { fetch })
  const health = async () => await (await app.request('/v1/topologies/web/health')).json()
  return { lab, second, requests, front, deploy, untilRest, betweenRenewals, settled, health }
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

  itInFullRun(
    'only renews beside a wrong cookie, which the health names, and connects when it is corrected',
    async (t) => {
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
    },
  )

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

  itInFullRun('logs no warning if a deploy of the function fails one call of each kind', async (t) => {
    const { lab, front, untilRest } = await setUp(t)
    const [one] = await lab.cluster([1])
    const methods = new Set(['PUT', 'POST'])
    front.refuse = (method) => (methods.delete(method) ? new Response('Bad gateway.', { status: 502 }) : undefined)
    await until('both failures', () => methods.size === 0)
    // As at its start, the client reads the same failure twice.
    await one.evaluate('rollcall_client:notify(lease_changed)')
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

describe('between two renewals, a member', labSuite(otp), () => {
  const untilPeers = (peer: Peer, count: number) =>
    until(`${count} peers`, async () => (await peer.evaluate('length(nodes())')) === String(count))

  itInFullRun('sends no request for a crash loop, a stop or a kill', async (t) => {
    const { lab, settled, betweenRenewals, untilRest } = await setUp(t)
    const [one] = await settled([1, 2])
    const [stopped, killed] = await Promise.all([3, 4].map((number) => lab.boot(number)))
    for (const peer of [stopped, killed]) await lab.start(peer, PATIENT)
    await untilRest(4)
    const requests = await betweenRenewals(one, async () => {
      for (let round = 0; round < 2; round++) {
        const failing = await lab.boot(5)
        await lab.start(failing, PATIENT)
        await failing.evaluate('supervisor:terminate_child(kernel_sup, rollcall)')
        await failing.kill()
      }
      await stopped.evaluate('timer:apply_after(100, init, stop, [])')
      await untilPeers(one, 2)
      assert.doesNotMatch(await statusOf(one, 'troubles'), RegExp(stopped.node))
      await killed.kill()
      await untilDialsFail(one, 2)
      await lab.boot(4, { client: 'none' })
      await untilPeers(one, 2)
    })
    assert.deepEqual(requests, [])
  })

  it('redials a peer that has shut down without a request, an event or a trouble', async (t) => {
    const { settled, betweenRenewals } = await setUp(t)
    const [one, , stopping] = await settled([1, 2, 3])
    const failure = '{rollcall_view, awaits_restart, 2}'
    await one.evaluate(`1 = erlang:trace_pattern(${failure}, true, [call_count])`)
    const requests = await betweenRenewals(one, async () => {
      await stopping.stop()
      const hasRedialled = `element(2, erlang:trace_info(${failure}, call_count)) >= 2`
      await until('two failed dials', async () => (await one.evaluate(hasRedialled)) === 'true')
      assert.deepEqual([await failedDials(one), await statusOf(one, 'troubles')], [0, '#{}'])
    })
    assert.deepEqual(requests, [])
  })

  it('plans at once when it has lost all its peers', async (t) => {
    const { settled, betweenRenewals } = await setUp(t)
    const [one, two] = await settled([1, 2])
    await betweenRenewals(one, async () => {
      await two.kill()
      await untilStatus(one, 'formed', 'false')
    })
  })

  it('remembers a new member, and reconnects it when the function turns out to be down', async (t) => {
    const { lab, front, settled, betweenRenewals } = await setUp(t)
    const [one, two] = await settled([1, 2])
    await two.evaluate('sys:suspend(rollcall_agent)')
    await betweenRenewals(one, async () => {
      const three = await lab.boot(3)
      await lab.start(three, PATIENT)
      front.refuse = () => new Response('Bad gateway.', { status: 502 })
      await three.kill()
      await untilPeers(one, 1)
    })
    await untilFullMesh([one, two, await lab.boot(3, { client: 'none' })])
  })

  it('does not redial a new node outside hosts', async (t) => {
    const { lab, deploy, settled, betweenRenewals, requests } = await setUp(t)
    deploy({}, { hosts: [1, 2].map((number) => lab.name(number).split('@')[1]) })
    const [one] = await settled([1, 2])
    await betweenRenewals(one, async () => {
      const outsider = await lab.boot(3)
      await lab.start(outsider, PATIENT)
      await outsider.kill()
      const before = requests.length
      await until('two renewals', () => requests.slice(before).filter((method) => method === 'PUT').length >= 2)
    })
    assert.equal(await failedDials(one), 0)
  })
})

describe('a removal that is not carried out', labSuite(otp), () => {
  itInFullRun('is tried again without plans, and is a warning only then', async (t) => {
    const { lab, second, deploy, settled, untilRest } = await setUp(t)
    deploy({ disconnect: 'absent', drain: '1s' })
    const [one] = await settled([1])
    await loadChanged(one, 'rollcall_leaving', ['EVICT_AGAIN, 60000', 'EVICT_AGAIN, 1000'])
    await one.evaluate('logger:set_module_level(rollcall_report, info)')
    const stubborn = await lab.boot(2, { client: 'none' })
    await stubborn.evaluate('register(rollcall_agent, spawn(timer, sleep, [infinity]))')
    second.say(complete(one.node, stubborn.node))
    await untilFullMesh([one, stubborn])
    second.say(complete(one.node, { node: stubborn.node, status: 'leaving' }))
    await untilStatus(one, 'troubles', /Did not remove/)
    const levels = async () =>
      Array.from((await logOf(one)).matchAll(/=(\w+) REPORT.*\nrollcall: Did not remove/g), ([, level]) => level)
    await until('the warning', async () => (await levels()).includes('WARNING'))
    assert.deepEqual(await levels(), ['INFO', 'WARNING'])
    await untilRest(1)
    await stubborn.evaluate('unregister(rollcall_agent)')
    await until('the eviction', async () => (await stubborn.evaluate('nodes()')) === '[]')
  })
})

describe('a client that does not register', labSuite(otp), () => {
  for (const client of ['current', 'released'] as const) {
    const skip = client === 'released' && missingCommit()
    itInFullRunOr(client === 'current')(
      `long-polls after its node has left, and rejoins when that is listed again: ${client}`,
      { skip },
      async (t) => {
        const { lab, second, deploy, requests } = await setUp(t, { hasRegistry: false })
        deploy({ disconnect: 'absent', drain: '1s' }, { interval: '1s' })
        const [peer, node] = await Promise.all([lab.boot(1, { client: 'none' }), lab.boot(2, { client })])
        second.say(complete(peer.node, node.node))
        await lab.start(node, 'register => false')
        await untilFullMesh([peer, node])
        const leaving = { node: node.node, status: 'leaving' }
        second.say(complete(peer.node, leaving))
        await untilStatus(node, 'left', 'true')

        // This change ends any long poll from before the leave.
        const before = requests.length
        second.say(complete(peer.node, lab.name(3), leaving))
        await until('a new long poll', () => requests.includes('GET', before))
        second.say(complete(peer.node, node.node))
        await untilFullMesh([peer, node])
        assert.equal(await statusOf(node, 'left'), 'false')
      },
    )
  }

  itInFullRun('redials a wrong cookie without plans, and makes no long poll on a host that has none', async (t) => {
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
