import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runRound } from '../../../agent/once.ts'
import { createFunctionSource } from '../../../agent/plugins/function/source.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { hostOutside, PRIVATE_HOSTS } from '../../../core/model/allowlist.ts'
import { portableSources } from '../../../sources/portable.ts'
import { createFakeMesh } from '../../support/fakes.ts'
import { createMemoryLog, topologiesOf } from '../../support/scripted.ts'
import { MEMBERS, setUp } from './registry-app.ts'

const [A, B, PUBLIC] = ['a@10.0.0.1', 'b@fd00::2', 'c@203.0.113.9']
const PUBLIC_ADDRESS = { address: { host: '203.0.113.9', port: 9100 } }

/** By default its config has no `hosts`. */
function openFunction(web = {}, others = {}) {
  const topologies = topologiesOf({ web: { sources: [{ registry: {} }], hosts: undefined, ...web } })
  const { app, put, clock } = setUp({ topologies, loaders: portableSources, ...others })

  async function register(node, more = {}) {
    assert.equal((await put(encodeURIComponent(node), { id: '1', ...more })).status, 200)
  }

  async function plan(self, accept = 'text/plain') {
    const body = JSON.stringify({ self, connected: [] })
    return await (await app.request('/v1/topologies/web/plan', { method: 'POST', body, headers: { accept } })).text()
  }

  /** Renews these leases until the registry's list is complete. */
  async function healthWith(reports) {
    for (let round = 0; round < 5; round++) {
      for (const [node, counts] of Object.entries(reports)) {
        await register(node, counts && { report: { version: '1', connected: counts[0], expected: counts[1] } })
      }
      clock.pass(9_000)
    }
    return await (await app.request('/v1/topologies/web/health')).json()
  }

  /** What the source of an agent observes. */
  async function look(self) {
    const log = createMemoryLog()
    const context = { source: 'function', self, log, now: Date.now, fetch: app.request, signal: AbortSignal.any([]) }
    const options = { url: 'http://function.test', topology: 'web', timeout: 60_000 }
    return await createFunctionSource().look(options, context)
  }

  return { app, register, plan, healthWith, look }
}

describe('a node that registers outside the private ranges', () => {
  for (const [node, more] of [
    [PUBLIC],
    ['c@10.0.0.3', PUBLIC_ADDRESS],
    ['c@10.0.0.3', { address: { host: 'public.test', port: 9100 } }],
    [PUBLIC, { address: { host: '10.0.0.3', port: 9100 } }],
    ['c@2001:db8::9'],
    ['c@::ffff:203.0.113.9'],
    ['c@10.0.0.3.public.test'],
    ['c@010.0.0.3'],
    ['c@169.254.0.9'],
  ] as const) {
    it(`is in no plan, of the function or of an agent: ${node} ${more?.address.host ?? ''}`, async () => {
      const { register, plan, look } = openFunction()
      await Promise.all([register(A), register(B), register(node, more)])
      const text = await plan(A)
      assert.match(text, /^connect b@fd00::2 /m)
      assert.doesNotMatch(text, /c@/)
      const { connect } = JSON.parse(await plan(A, 'application/json'))
      assert.deepEqual(
        connect.map((each) => each.node),
        [B],
      )
      for (const self of [A, 'controller@public.test']) {
        const { members, outcome } = await look(self)
        assert.deepEqual([outcome, ...members.map((each) => each.node)], ['partial', A, B])
      }
    })
  }

  it("cannot make an agent ignore hosts by registering the agent's node with a public address", async () => {
    const { register, look } = openFunction()
    await Promise.all([register(A, PUBLIC_ADDRESS), register(PUBLIC)])
    assert.deepEqual((await look(A)).members, [])
  })

  it('is told so, and is not formed alone, also with minPeers 0', async () => {
    for (const policy of [{}, { minPeers: 0 }]) {
      const { register, plan } = openFunction({ policy })
      await register(PUBLIC)
      assert.match(await plan(PUBLIC), /^formed no\n.*^outside 203\.0\.113\.9\n.*^policy 1 yes$/ms)
      assert.match(await plan(A), /^formed yes\n(?!.*^outside)/ms)
    }
  })

  it('still dials the allowed nodes, and its agent dials only those', async () => {
    const { register, plan, look } = openFunction()
    await Promise.all([register(A), register(PUBLIC), register('d@203.0.113.10')])
    assert.match(await plan(PUBLIC), /^connect a@10\.0\.0\.1 /m)
    const { members, notices, outcome } = await look(PUBLIC)
    assert.deepEqual([outcome, ...members.map(({ node }) => node)], ['partial', A, PUBLIC])
    assert.match(notices.find(({ code }) => code === 'outside_hosts').message, /your subnet's range under hosts\D*$/)
  })

  it('is advised a wildcard only under a private suffix, which also allows its successor', async () => {
    for (const [host, wildcard] of Object.entries({
      '10-0-0-5.shop.pod.cluster.local': '*.shop.pod.cluster.local',
      'ip-10-0-0-5.ec2.INTERNAL': '*.ec2.INTERNAL',
      'pi1.home.arpa': '*.home.arpa',
      'ec2-203-0-113-9.compute-1.amazonaws.com': undefined,
      'web1.internal.example.com': undefined,
      '2001:db8::1': undefined,
    })) {
      const { plan, healthWith } = openFunction()
      const { message } = await healthWith({ [`c@${host}`]: [0, 0] })
      assert.equal(/under hosts: - "(.*)"$/.exec(message)?.[1], wildcard, host)
      assert.equal(message.includes("your subnet's range"), wildcard === undefined, host)
      assert.equal(/^wildcard (.*)/m.exec(await plan(`c@${host}`))?.[1], wildcard, host)
      if (wildcard) assert.equal(hostOutside({ node: `c@${host.replace(/^\w+/, 'next')}` }, [wildcard]), undefined)
    }
  })

  it('gets the line to add if its name has no dot, and needs none for localhost', async () => {
    const { plan, healthWith } = openFunction()
    const { message } = await healthWith({ 'c@web-1': [0, 0], 'd@localhost': [0, 0] })
    assert.match(message, /^c@web-1 is outside .* add this line under hosts: - "web-1"$/)
    assert.match(await plan('c@web-1'), /^wildcard web-1$/m)
    assert.equal(hostOutside({ node: 'c@web-1' }, ['web-1']), undefined)
  })

  it('is advised the naming script, and no entry, if it is named after its container or pod', async () => {
    for (const node of ['c@3f2a9c1b7d4e', 'c@f32a9c1b7d4e', 'c@shop-7d9f8b6c5-x2x9k']) {
      const { plan, healthWith } = openFunction()
      const { message } = await healthWith({ [node]: [0, 0] })
      assert.match(message, /is outside .* naming script: docs\/guides\/node-names\.md/)
      assert.doesNotMatch(message, /under hosts/)
      assert.match(await plan(node), /^outside\ncontainer\n(?!wildcard)/m)
    }
  })

  it('gets no advice if its own name has a range or a wildcard', async () => {
    for (const node of ['c@0.0.0.0/0', 'c@*.com', 'c@a.*.internal']) {
      const { plan, healthWith } = openFunction()
      assert.doesNotMatch((await healthWith({ [node]: [0, 0] })).message, /under hosts/)
      assert.match(await plan(node), /^outside$/m)
    }
  })

  it('changes the revision of the members when hosts comes to allow it', async () => {
    const documents = [PRIVATE_HOSTS, [...PRIVATE_HOSTS, '203.0.113.9'], 'any'].map(async (hosts) => {
      const { app, register } = openFunction({ hosts })
      await register(PUBLIC)
      const { revision, hosts: served } = await (await app.request(MEMBERS)).json()
      return { revision, served }
    })
    const [outside, allowed, unlimited] = await Promise.all(documents)
    assert.deepEqual(outside.served, PRIVATE_HOSTS)
    assert.notEqual(outside.revision, allowed.revision)
    assert.deepEqual(allowed, unlimited)
  })
})

describe('a registry without hosts, beside another source', () => {
  const [LISTED, NAMED] = ['d@198.51.100.7', 'e@web-1.example.com']
  const beside = (...nodes) => ({ sources: [{ registry: {} }, { static: { nodes } }] })
  const dialled = async (planned) => JSON.parse(await planned).connect.map(({ node }) => node)

  it('limits only the nodes that the registry alone lists, in plans, for agents and in the health', async () => {
    const { register, plan, look, healthWith } = openFunction(beside(LISTED, NAMED))
    await Promise.all([register(A), register(B), register(PUBLIC), register(LISTED)])
    assert.deepEqual((await dialled(plan(A, 'application/json'))).sort(), [B, LISTED, NAMED])
    assert.match(await plan(A), /^skipped 1$/m)
    assert.match(await plan(PUBLIC), /^outside /m)
    assert.doesNotMatch(await plan(NAMED), /^outside/m)
    assert.deepEqual(
      (await look(A)).members.map(({ node }) => node),
      [A, B, LISTED, NAMED],
    )
    const { reasons } = await healthWith({ [PUBLIC]: [0, 0] })
    assert.deepEqual(reasons.find(({ code }) => code === 'outside_hosts').nodes, [PUBLIC])
  })

  it('does not let a registration give a listed node a public address', async () => {
    const { register, plan, look } = openFunction(beside(LISTED))
    await register(LISTED, PUBLIC_ADDRESS)
    assert.doesNotMatch(
      await plan(A, 'application/json')
        .then(JSON.parse)
        .then(({ connect }) => JSON.stringify(connect)),
      /203/,
    )
    assert.doesNotMatch(JSON.stringify((await look(A)).members), /203/)
  })

  it('keeps dialling a node of the other source from a state, at an instance that cannot query it', async () => {
    const post = async ({ app }, state) => {
      const body = JSON.stringify({ self: A, connected: [LISTED], state })
      return await (await app.request('/v1/topologies/web/plan', { method: 'POST', body })).json()
    }
    const { state } = await post(openFunction(beside(LISTED)))
    const failing = { static: async () => ({ look: () => Promise.reject(new Error('down')) }) }
    const { app } = openFunction(beside(LISTED), { loaders: failing })
    const body = JSON.stringify({ self: A, connected: [], state })
    const { connect, hold } = await (await app.request('/v1/topologies/web/plan', { method: 'POST', body })).json()
    assert.deepEqual(
      [...connect, ...hold].map(({ node }) => node),
      [LISTED],
    )
  })
})

it("an agent applies the function's hosts to a topology without a registry", async () => {
  const { look } = openFunction({ sources: [{ static: { nodes: [A, B, PUBLIC] } }], hosts: PRIVATE_HOSTS })
  assert.deepEqual(
    (await look(A)).members.map(({ node }) => node),
    [A, B],
  )
})

describe('the health names a node outside hosts, with the line to add', () => {
  // Each report has the connected and the expected peers.
  for (const [situation, reports, status, unwell] of [
    ['alone', { [PUBLIC]: [0, 0] }, 'degraded', [PUBLIC]],
    ['connected by its own dials', { [A]: [1, 1], [B]: [1, 1], [PUBLIC]: [2, 2] }, 'unknown', [PUBLIC]],
    ['without a report', { [A]: [0, 0], [PUBLIC]: undefined }, 'unknown', [PUBLIC]],
    ['among agents that ignore hosts', { [A]: [1, 1], [PUBLIC]: [1, 1] }, 'connected', []],
  ]) {
    it(situation, async () => {
      const health = await openFunction().healthWith(reports)
      assert.equal(health.status, status)
      assert.match(health.message, /c@203\.0\.113\.9 is outside .* your subnet's range under hosts\D*$/)
      assert.deepEqual(
        health.reasons.map(({ code, nodes }) => [code, nodes]),
        unwell.map((node) => ['outside_hosts', [node]]),
      )
      assert.deepEqual(
        health.members.flatMap((member) => (member.status === 'connected' ? [] : member.node)),
        unwell,
      )
    })
  }
})

it('an agent whose nodes are all outside its own hosts is not formed, and says which line to add', async () => {
  const web = { hosts: PRIVATE_HOSTS, sources: [{ static: { nodes: [PUBLIC, 'd@203.0.113.10'] } }] }
  const config = parseConfig({ node: PUBLIC, topologies: { web } })
  const round = runRound(config, { log: createMemoryLog(), distribution: createFakeMesh(PUBLIC) })
  await assert.rejects(round, { code: 'not_formed', message: /your subnet's range under hosts/ })
})
