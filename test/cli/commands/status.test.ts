import assert from 'node:assert/strict'
import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { createAgent } from '../../../agent/agent.ts'
import { describeStatus } from '../../../cli/commands/status.ts'
import { type AgentStatus, statusOf } from '../../../agent/status/status.ts'
import { failing, configOf, createFakeLog, createFakeMesh, listing } from '../../support/fakes.ts'
import { viewOf, controllerOf } from '../../support/page-views.ts'
import { soon } from '../../support/until.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const [SELF, B, C] = ['a@10.0.0.1', 'b@10.0.0.2', 'c@10.0.0.3'] as const

test('the status has each peer with its last error, each source, and the events with their time', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-status-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const socketPath = join(directory, 'control.sock')
  const clock = createManualClock()
  const { config, loadSource } = configOf(
    { list: listing(() => [SELF, B, C]), down: failing('timeout') },
    { agent: { control: socketPath } },
  )
  const connect = async (node: string) => {
    if (node === C) throw Object.assign(new Error('refused'), { code: 'x' })
  }
  const agent = createAgent(config, {
    distribution: createFakeMesh(SELF, { connect }),
    loadSource,
    clock,
    log: createFakeLog(),
  })
  t.after(() => agent.stop())
  await agent.start()
  await clock.advance(100)

  const [response] = (await once(get({ socketPath, path: '/v1/status' }), 'response')) as [IncomingMessage]
  const status = JSON.parse((await response.toArray()).join('')) as AgentStatus
  assert.equal(status.self, SELF)
  assert.equal(status.at, clock.now())
  assert.deepEqual(
    status.peers.map(({ node, state, lastError }) => [node, state, lastError?.attempt]),
    [
      [B, 'connected', undefined],
      [C, 'backoff', 1],
    ],
  )
  assert.equal(status.topologies['web']?.sources['down']?.error?.code, 'timeout')
  const { at, node } = status.events.find(({ type }) => type === 'nodeup') ?? assert.fail('expected an event')
  assert.deepEqual([at > 0 && at <= clock.now(), node], [true, B])
  assert.ok(status.events.every(({ type }) => type !== 'member_listed'))
})

test('a person sees the peers without a connection first, and how long ago everything was', () => {
  const lastError = { code: 'cookie_rejected', message: 'another cookie', at: 880_000, attempt: 3, since: 0 }
  const lines = describeStatus({
    at: 1_000_000,
    version: '1.2.3',
    self: SELF,
    health: { status: 'false', code: 'not_ready', message: 'web: 1 of 2' },
    missing: ['web: 1 of 2'],
    causes: [{ topology: 'web', message: '1 of 2' }],
    paused: true,
    topologies: {
      web: {
        formed: false,
        guard: { absent: 2, members: 4, until: 1_060_000 },
        sources: {
          dns: {
            outcome: 'failed',
            at: 999_000,
            staleSince: 700_000,
            members: 2,
            error: { code: 'x', message: 'no response' },
          },
          static: { outcome: 'complete', at: 995_000, members: 3, listed: 1, doubted: true },
          new: { members: 0 },
        },
      },
    },
    peers: [
      { node: B, state: 'connected' },
      { node: C, state: 'refused', until: 1_009_000, lastError },
    ],
    events: [{ at: 400_000, type: 'nodedown', node: C, message: 'node disconnected' }],
  })
  const [dns = '', fixed = '', unqueried = ''] = lines.slice(5, 8)
  assert.match(dns, /^ {2}dns {5}failed 1 s ago.*5 min ago.*\b2 \w+ remembered: no response$/)
  assert.match(fixed, /^ {2}static {2}1 member, complete, 5 s ago.*\b2 more.*: suspect response/)
  assert.match(unqueried, /^ {2}new {5}.*\byet$/)
  assert.deepEqual(lines.toSpliced(5, 3), [
    'Node a@10.0.0.1 (1.2.3): not ready, 1 of 2 peers connected; missing: c@10.0.0.3 (cookie_rejected)',
    'paused: no connections change until you run rollcall resume',
    '',
    'web  not formed, 1 of 2 peers connected; missing: c@10.0.0.3 (cookie_rejected)',
    '  guard   2 of 4 nodes are missing at once; mass-removal protection keeps them for another 60 s',
    '',
    'peers',
    '  refused    c@10.0.0.3  3 dials failed, the last 2 min ago, next dial in 9 s: another cookie',
    '  connected  b@10.0.0.2',
    '',
    'recent events',
    '  10 min ago  nodedown  c@10.0.0.3: node disconnected',
  ])
})

test('the status says why the plan is out of date', () => {
  const lastError = { code: 'plan_failed', message: 'No plan.' }
  const shown = (given: typeof lastError | undefined) =>
    statusOf({ ...viewOf({ count: 3 }), planError: given }.snapshot(), [])
  assert.deepEqual(shown(lastError).error, lastError)
  assert.ok(!('error' in shown(undefined)))
})

test('a topology named like an error code does not hide that error, and old connections are not counted', () => {
  const error = { code: 'timeout', message: 'the node hangs' }
  const view = { ...viewOf({ count: 3 }), linksError: error }
  const status = statusOf(view.snapshot(), [])
  const lines = describeStatus({ ...status, topologies: { timeout: { formed: true, sources: {} } } })
  assert.match(lines.join('\n'), /^.*not ready, connections unknown\n {2}timeout: the node hangs\n\n.*last known state/)
})

test('each topology counts its own peers, and says why it is not formed if none is missing', () => {
  const topologies = { web: { formed: false, sources: {} }, jobs: { formed: false, sources: {} } }
  const lines = describeStatus({
    ...statusOf(viewOf({ count: 1 }).snapshot(), []),
    missing: ['web: expected at least 2', 'jobs: none is connected'],
    causes: [
      { topology: 'web', message: 'expected at least 2' },
      { topology: 'jobs', message: 'none is connected' },
    ],
    topologies,
    peers: [
      { node: B, state: 'connected', topologies: ['web'] },
      { node: C, state: 'dialling', topologies: ['jobs'] },
    ],
  })
  assert.deepEqual(lines.slice(2, 6), [
    'web  not formed, 1 of 1 peer connected',
    '  expected at least 2',
    'jobs  not formed, 0 of 1 peer connected; missing: c@10.0.0.3',
    '',
  ])
})

test('status names a pair that cannot connect, however many other peers are missing', () => {
  const view = controllerOf({ count: 30, down: Array.from({ length: 20 }, (_, index) => index + 1), apart: [29] })
  assert.match(describeStatus(statusOf(view.snapshot(), [])).join(), /0\.39 and shop@10\.0\.0\.10 cannot connect/)
})

test('peers that a partial mesh reaches through others are not missing', () => {
  const peers: AgentStatus['peers'] = [
    { node: B, state: 'connected' },
    { node: C, state: 'not_chosen' },
  ]
  const status = {
    at: 0,
    version: '1.2.3',
    self: SELF,
    health: { status: 'true' },
    missing: [],
    topologies: {},
    events: [],
  }
  const lines = describeStatus({ ...status, peers })
  assert.match(lines.join('\n'), /ready, 1 of 1 peer connected\n.*partial mesh: 1 more/s)
  assert.ok(!lines.some((line) => line.includes(C)))
})

test('a reader of /v1/events gets each event as a line, until it closes the connection or the agent stops', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-status-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const socketPath = join(directory, 'control.sock')
  const { config, loadSource } = configOf({ list: listing(() => [SELF]) }, { agent: { control: socketPath } })
  const agent = createAgent(config, { distribution: createFakeMesh(SELF), loadSource, log: createFakeLog() })
  t.after(() => agent.stop())
  await agent.start()
  const read = async () => {
    const [response] = (await once(get({ socketPath, path: '/v1/events' }), 'response')) as [IncomingMessage]
    return response.setEncoding('utf8')
  }
  const [first, second] = await Promise.all([read(), read()])
  agent.pause()
  const [line] = (await soon('an event', once(first, 'data'))) as [string]
  const { type, at } = JSON.parse(line) as { type: string; at: number }
  assert.deepEqual([type, at <= Date.now()], ['paused', true])
  first.destroy()
  const ended = once(second, 'error')
  await agent.stop()
  assert.equal(((await ended) as [NodeJS.ErrnoException])[0].code, 'ECONNRESET')
})

test('an event names its node once, also beside a longer name that begins with it', () => {
  const status = statusOf(viewOf({ count: 1 }).snapshot(), [])
  const events = [`${B} did not respond.`, `It cannot reach ${B}0.`].map((message) => {
    return { type: 'dial_failed', node: B, message, at: status.at }
  })
  const [first, second] = describeStatus({ ...status, events }).slice(-2)
  assert.ok(first.endsWith(`dial_failed  ${B} did not respond.`), first)
  assert.ok(second.endsWith(`dial_failed  ${B}: It cannot reach ${B}0.`), second)
})
