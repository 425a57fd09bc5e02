import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { runChecks } from '../../../cli/doctor/doctor.ts'
import { checkAgent } from '../../../cli/doctor/agent.ts'
import type { CheckResult } from '../../../cli/doctor/check.ts'
import { describeClocks } from '../../../cli/doctor/clock.ts'
import { checkListedNodes } from '../../../cli/doctor/listed-nodes.ts'
import { checkPeers } from '../../../cli/doctor/peers.ts'
import { describeSources } from '../../../cli/doctor/sources.ts'
import { describeStart, startHelpFor } from '../../../cli/doctor/start-help.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { type Observation, up } from '../../../core/model/member.ts'
import { plan as decide } from '../../../core/plan/plan.ts'
import { type Notice, remarksOf } from '../../../core/model/notice.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import { emptyState } from '../../../core/plan/state.ts'
import { freePort } from '../../support/free-ports.ts'
import { until } from '../../support/until.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { directoryWith, IDLE, serveOwnEpmd } from '../set-up.ts'

const [SELF, B, C, D] = ['a@127.0.0.1', 'b@127.0.0.1', 'c@127.0.0.1', 'd@127.0.0.1'] as const
const COOKIE = 'a-cookie-of-32-random-characters'

/** The context of a check, for a config with these keys. `running` is the part of the agent's status that the check reads. */
function contextOf(keys: object, running?: object) {
  const origin = { file: '', env: {} }
  const raw = { node: SELF, topologies: { web: { sources: [] } }, ...keys }
  return { ...origin, config: parseConfig(raw, origin), log: createFakeLog(), running }
}

/** The first plan of SELF, for a topology with this one observation. */
function planFor(observation: Observation, links: string[] = []) {
  const topologies = {
    web: { sources: ['dns'], intervalMs: 5_000, policy: defaultPolicy, observations: [observation] },
  }
  return { topologies, decided: decide(undefined, { self: SELF, now: 1_000, links, topologies }) }
}

test('a wrong clock is that of the machine which differs from most others', () => {
  const ahead = (node: string, seconds: number) => ({ node, aheadMs: seconds * 1_000 })
  const describe = (...differences: ReturnType<typeof ahead>[]) =>
    describeClocks(differences).map(({ message }) => message)
  assert.deepEqual(describe(), [])
  assert.deepEqual(describe(ahead(B, 1), ahead(C, -2)), ['the clock of this machine agrees with 2 nodes'])
  const [peer, ...others] = describe(ahead(B, 600), ahead(C, 0), ahead(D, 0))
  assert.match(peer ?? '', /clock of b@127\.0\.0\.1 is 10 min ahead.*NTP/)
  assert.deepEqual(others, [])
  const own = describe(ahead(B, 600), ahead(C, 599), ahead(D, 0))
  assert.equal(own.length, 1)
  assert.match(own[0] ?? '', /clock of this machine is 10 min behind.*2 nodes.*NTP/)
})

test('a peer that the check can reach, and this node cannot, is an error with what the agent says', async (t) => {
  const { epmd, startNode } = await serveOwnEpmd(t)
  const peer = await startNode(B, COOKIE)
  const distribution = { beam: { cookie: COOKIE, epmd } }
  const plan = { connect: [{ node: B }], state: emptyState(SELF, 0) }
  const lastError = { code: 'connect_refused', message: 'No route.', at: 0, attempt: 1 }
  const status = { peers: [{ node: B, state: 'refused', lastError }] }
  const check = (running?: object) => checkPeers(plan, { ...contextOf({ distribution }, running), links: [] })
  const reached = 'b@127.0.0.1 is reachable and accepts the cookie'
  assert.deepEqual(await check(status), [
    {
      status: 'error',
      code: 'connect_refused',
      message: `${reached}, but a@127.0.0.1 cannot connect to it: No route.`,
    },
  ])
  const [{ status: without, message } = assert.fail()] = await check()
  assert.deepEqual([without, message.startsWith(`${reached}, but is not connected`)], ['warning', true])
  await until('the check to be gone', () => peer.nodes().length === 0)
})

test('doctor names a pair that the agent knows, also if it cannot reach the peer itself', async () => {
  const lastError = { code: 'pair_apart', message: `${SELF} and ${B}`, at: 0, attempt: 1, since: 0 }
  const running = { peers: [{ node: B, state: 'backoff', lastError }] }
  const context = { ...contextOf({ distribution: { beam: { cookie: COOKIE } } }, running), links: [] }
  const [result] = await checkPeers({ connect: [{ node: B }], state: emptyState(SELF, 0) }, context)
  assert.equal(result?.code, 'pair_apart')
  assert.ok(result.message.includes(lastError.message))
})

test('a listed node that is not an Erlang node connects itself, and one that is connected needs no other check', async (t) => {
  const { epmd, startNode } = await serveOwnEpmd(t)
  await startNode(B, COOKIE)
  const beam = { mode: 'controller', cookie: COOKIE, epmd }
  const blocked = { node: 'e@127.0.0.1', address: { host: '127.0.0.1', port: await freePort() } }
  const connect = [{ node: B }, { node: C }, { node: D }, blocked]
  const context = contextOf(
    { node: 'rollcall@ops', distribution: { beam } },
    { peers: [{ node: C, state: 'connected' }] },
  )
  const { results, start } = await checkListedNodes({ connect, unnamed: [] }, { ...context, beam })
  assert.deepEqual(
    results.map(({ status, code }) => [status, code]),
    [
      ['ok', undefined],
      ['ok', undefined],
      ['error', 'not_registered'],
      ['error', 'port_unreachable'],
    ],
  )
  assert.match(results[0]?.message ?? '', /not an Erlang node, so it connects itself$/)
  assert.deepEqual(start?.nodes, [D], 'a restart does not fix a firewall')
})

test('a node that cannot join gets the settings to start it with', () => {
  const help = (nodes: string[], beam = {}, isLong = true) => {
    return startHelpFor(nodes, { beam: { mode: 'controller', cookie: 'secret', ...beam }, env: {}, isLong })
  }
  const shown = help(['app@10.0.0.5'])
  const text = describeStart(shown ?? assert.fail()).join('\n')
  const settings = [
    'RELEASE_DISTRIBUTION=name',
    'RELEASE_NODE=app@10.0.0.5',
    'node_basename=app',
    '<%= File.read!("rel/node-name.sh") %>',
    'iex --name app@10.0.0.5',
    'erl -name app@10.0.0.5',
  ]
  for (const setting of settings) assert.ok(text.includes(setting), text)
  assert.doesNotMatch(text, /secret|awk/)
  const safe = help(['app@fd00::5'], { tls: {}, epmd: { port: 4370 } })?.variables
  assert.deepEqual(
    [safe?.['ERL_FLAGS'], safe?.['ERL_EPMD_PORT']],
    ['-proto_dist inet6_tls -ssl_dist_optfile /etc/mesh/ssl.conf', '4370'],
  )
  assert.equal(help(['app@web-2'])?.erl, 'erl -name app@ADDRESS -setcookie "$RELEASE_COOKIE"')
  assert.equal(help(['app@web-2'], {}, false)?.envFile[1], 'export RELEASE_NODE="app@$(hostname -s)"')
  assert.equal(help([]), undefined)
})

test('doctor says of each source whether it listed all nodes, some, or none', () => {
  const head = { source: 'dns', at: 1_000 }
  const members = [up(SELF), up(B)]
  const describe = (observation: Observation) => {
    const { topologies, decided } = planFor(observation)
    const results = describeSources(topologies, decided).filter(({ message }) => message.startsWith('web/dns'))
    return results.flatMap(({ status, message }) => [status, message])
  }
  assert.deepEqual(describe({ ...head, outcome: 'complete', members }), ['ok', 'web/dns lists 2 members'])
  assert.equal(describe({ ...head, outcome: 'complete', members, code: 'forbidden' })[2], 'warning')
  const notices: Notice[] = [
    { kind: 'info', message: 'web was found as web.shop.test' },
    { kind: 'warning', code: 'address_without_node', message: 'No node runs at 10.0.0.9.' },
  ]
  assert.deepEqual(describe({ ...head, outcome: 'complete', members, ...remarksOf(notices) }), [
    'ok',
    'web/dns lists 2 members: web was found as web.shop.test',
    'warning',
    'web/dns: No node runs at 10.0.0.9.',
  ])
  const part = { ...head, outcome: 'partial' as const, members, reason: 'the first page' }
  assert.deepEqual(describe(part), ['warning', 'web/dns lists 2 members, but the response is partial: the first page'])
  // A passive source never knows all nodes, so that is not a warning.
  assert.deepEqual(describe({ ...part, listens: true }), ['ok', 'web/dns lists 2 members: the first page'])
  assert.match(describe({ ...head, outcome: 'complete', members: [] }).join(), /^warning,web\/dns lists no nodes\./)
})

test('doctor goes on to the sources if one cannot be opened, and says why', async (t) => {
  const config = { node: SELF, distribution: IDLE, topologies: { web: { sources: [{ './missing.ts': {} }] } } }
  const directory = await directoryWith(t, { 'rollcall.yaml': config })
  const groups = new Map<string, readonly CheckResult[]>()
  for await (const { group, results } of runChecks({ config: join(directory, 'rollcall.yaml') }, () => undefined))
    groups.set(group, results)
  assert.deepEqual([...groups.keys()], ['config', 'agent', 'node', 'sources'])
  assert.match(groups.get('sources')?.[0]?.message ?? '', /missing\.ts.*ENOENT/)
})

test('doctor tells an agent with a control socket from one without, and reads the state file', async (t) => {
  const directory = await directoryWith(t, { 'state.json': emptyState(B, 0) })
  const running = { version: '1.2.3', health: { status: 'true' }, missing: [], topologies: {}, peers: [] }
  const context = contextOf({ agent: { state: join(directory, 'state.json') } }, running)
  const check = async (control: string) =>
    (await checkAgent(context, { control, cause: undefined })).map(({ status, message }) => [status, message])
  const [agent, file] = await check(directory)
  assert.deepEqual(agent, ['ok', 'the agent (1.2.3) is running'])
  assert.match(String(file), /b@127\.0\.0\.1/)
  const [withoutSocket] = await check(join(directory, 'none.sock'))
  assert.match(String(withoutSocket), /^warning,.*no control socket.*--config/)
})

test('doctor names the members that are connected, and no other node', async () => {
  const links = [B, 'rem@127.0.0.1']
  const { decided } = planFor({ source: 'dns', at: 1_000, outcome: 'complete', members: [up(SELF), up(B)] }, links)
  assert.deepEqual(await checkPeers(decided, { ...contextOf({}), links }), [
    { status: 'ok', message: `${B} is connected` },
  ])
})
