import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createSidecar } from '../../../../agent/distributions/sidecar/sidecar.ts'
import { openDriver } from '../../../../agent/run/open-driver.ts'
import { atom, charlist, isAtom, isKind, type Pid, type Term, type Tuple, tuple } from '../../../../beam/etf/term.ts'
import { type MemberNode, startMember } from '../../../../beam/member.ts'
import { type BeamConfig, parseConfig } from '../../../../core/config/config.ts'
import { freePort } from '../../../support/free-ports.ts'
import { soon, until } from '../../../support/until.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { createManualClock } from '../../../support/manual-clock.ts'

const SELF = 'app@127.0.0.1'
const [B, C] = ['app@127.0.0.2', 'app@127.0.0.3'] as const
const AGENT: Pid = { type: 'pid', node: B, id: 1, serial: 0, creation: 1 }

/** A node in this process with those functions of a BEAM that a sidecar calls. They note their calls. */
async function startBeam(t: TestContext, name: string, { port, cookie = 'c' }: { port: number; cookie?: string }) {
  /** What the node returns. */
  const beam = {
    links: [] as string[],
    hidden: [] as string[],
    /** The nodes that each call of `global:disconnect/0` finds connected. */
    visible: [] as string[][],
    /** The results of `erpc:multicall/5`. */
    results: [] as Term[],
    /** The result of `net_kernel:connect_node/1`. */
    result: atom('true'),
    hasDisconnect: true,
    isUnsafe: true,
    /** The values after `-hidden`, if the node has that flag. */
    hiddenFlag: undefined as string[] | undefined,
    agent: atom('undefined') as Term,
    tick: 60 as Term,
    /** Ends the watcher before its first message. */
    fault: '',
  }
  const calls: string[] = []
  const watcher = Promise.withResolvers<Pid>()
  const note =
    (what: string, result: () => Term = () => atom('true')) =>
    (...args: Term[]) => {
      calls.push(
        [what, ...args.map((term) => (isAtom(term) ? term.name : isKind(term, 'pid') ? 'pid' : '?'))].join(' '),
      )
      return result()
    }
  const node: MemberNode = await startMember({ name, cookie, port, env: {} })
  t.after(() => node.stop())
  node.register('watcher', {
    call(intent) {
      calls.push(`says ${isAtom(intent) ? intent.name : '?'}`)
      return atom('ok')
    },
  })
  node.expose({
    net_kernel: { get_net_ticktime: note('tick', () => beam.tick), connect_node: note('connect', () => beam.result) },
    erl_eval: {
      async expr(_expression, bindings) {
        const [[name, value]] = (bindings as Tuple[]).map(({ elements }) => elements)
        // The first call parses the watcher, and the second runs it.
        if (!isAtom(name, 'Bindings')) return new Uint8Array()
        if (beam.fault !== '') throw new Error(beam.fault)
        const [binding] = value as [Tuple]
        const pid = binding.elements[1] as Pid
        beam.agent = pid
        await node.send(pid, tuple(atom('links'), [...beam.links, pid.node].map(atom), node.whereis('watcher') ?? pid))
        watcher.resolve(pid)
        return await new Promise(() => undefined)
      },
    },
    erlang: {
      nodes(kind) {
        if (kind === undefined) return (beam.visible[0] ?? beam.links).map(atom)
        return (isAtom(kind, 'hidden') ? beam.hidden : [...beam.links, ...node.nodes()]).map(atom)
      },
      function_exported: () => atom(String(beam.hasDisconnect)),
      disconnect_node: note('disconnect'),
      whereis: () => beam.agent,
      register: note('register'),
      unregister: note('unregister'),
    },
    application: { get_env: () => tuple(atom('ok'), atom(String(beam.isUnsafe))) },
    global: { disconnect: note('leave', () => (beam.visible.shift() ?? []).map(atom)) },
    persistent_term: { get: () => 0, put: () => atom('ok'), erase: () => atom('true') },
    erpc: { multicall: () => beam.results },
    init: {
      get_status: () => tuple(atom('started'), atom('started')),
      get_argument: () => (beam.hiddenFlag ? tuple(atom('ok'), [beam.hiddenFlag.map(charlist)]) : atom('error')),
    },
  })
  return {
    beam,
    stop: () => node.stop(),
    /** The calls since the last time. */
    calls: () => calls.splice(0).filter((call) => call !== 'tick'),
    connections: () => calls.filter((call) => call === 'tick').length,
    /** Sends a message of the watcher to the agent. */
    tell: async (message: Term) => await node.send(await watcher.promise, message),
  }
}

async function setUp(t: TestContext, config: Partial<BeamConfig> = {}, { isPartial = false } = {}) {
  const port = await freePort()
  const self = await startBeam(t, SELF, { port })
  const [log, clock] = [createFakeLog(), createManualClock()]
  const given = { mode: 'sidecar', cookie: 'c', port, ...config } as BeamConfig
  const distribution = createSidecar(given, { self: SELF, log, clock, env: {}, isPartial })
  t.after(() => distribution.close())
  return { port, self, log, clock, distribution }
}

const options = () => ({ signal: new AbortController().signal, reason: 'absent' as const })

test('a config without a distribution is an error that says what is missing', async () => {
  const config = parseConfig({ topologies: { web: { sources: [] } } }, { file: 'rollcall.yaml', env: {} })
  const opening = openDriver(config, { self: SELF, log: createFakeLog() })
  await assert.rejects(opening, { code: 'config', message: /Missing section "distribution"/ })
})

test('the agent lists the connections of its node without its own, and reports each change', async (t) => {
  const { self, log, distribution } = await setUp(t)
  self.beam.links = [B]
  const stop = new AbortController()
  const changes = distribution.changes(stop.signal)[Symbol.asyncIterator]()
  const next = async () => (await soon('a change', changes.next())).value as unknown
  for (const node of [SELF, B]) assert.deepEqual(await next(), { node, up: true })
  assert.deepEqual(await distribution.list(), [B])
  const losses = () =>
    log.lines.filter((line) => line.startsWith('debug') && line.endsWith('connection to a peer ended')).length
  await self.tell(tuple(atom('up'), atom(C)))
  assert.deepEqual([await next(), losses()], [{ node: C, up: true }, 0])
  await self.tell(tuple(atom('down'), atom(B), atom('connection_closed')))
  assert.deepEqual([await next(), losses()], [{ node: B, up: false }, 1])
  stop.abort()
  await changes.return?.()
})

test('the node is told to connect, and a refusal is explained by what the agent sees itself', async (t) => {
  const { port, self, distribution } = await setUp(t)
  await distribution.connect(B, options())
  assert.deepEqual(self.calls(), [`connect ${B}`])
  self.beam.result = atom('false')
  const connecting = (node: string) => distribution.connect(node, options())
  await assert.rejects(connecting(B), { code: 'port_unreachable', message: /the node itself only returned false/ })
  const other = await startBeam(t, B, { port, cookie: 'another' })
  await assert.rejects(connecting(B), { code: 'cookie_rejected' })
  assert.deepEqual(other.calls(), [])
  await startBeam(t, C, { port })
  await assert.rejects(connecting(C), { code: 'connect_refused', message: /a hidden handshake from this agent works/ })
  await assert.rejects(connecting('app@short'), {
    code: 'name_kind_mismatch',
    message: /Start app@short with RELEASE_DISTRIBUTION=name/,
  })
  self.beam.result = atom('ignored')
  await assert.rejects(connecting(B), { code: 'connect_failed', message: /app@127\.0\.0\.2.* ignored/ })
})

test('the cause of a refusal ends when the peer restarts or stops, also on a fixed port', async (t) => {
  const { port, self, distribution } = await setUp(t)
  self.beam.result = atom('false')
  const failsWith = (code: string) => assert.rejects(distribution.connect(B, options()), { code })
  const first = await startBeam(t, B, { port, cookie: 'another' })
  await failsWith('cookie_rejected')
  await first.stop()
  const second = await startMember({ name: B, cookie: 'c', port, allow: [C], env: {} })
  t.after(() => second.stop())
  await failsWith('not_allowed')
  await second.stop()
  await failsWith('port_unreachable')
})

test('a peer without an agent is asked to leave, and one with an agent is left alone', async (t) => {
  const { port, self, distribution } = await setUp(t)
  const peer = await startBeam(t, B, { port })
  await distribution.disconnect(B, options())
  assert.deepEqual([self.calls(), peer.calls()], [[], []], 'it was not connected')
  self.beam.links = [B]
  peer.beam.agent = AGENT
  await assert.rejects(distribution.disconnect(B, options()), { code: 'disputed' })
  peer.beam.agent = atom('undefined')
  // The peer is asked only once: a node that reconnects it may have newer information.
  peer.beam.visible = [[SELF], [SELF]]
  await distribution.disconnect(B, options())
  assert.deepEqual([self.calls(), peer.calls()], [[], ['leave']])
})

test('in a partial mesh, a node that connects to all others by itself makes no connection', async (t) => {
  const { self, distribution } = await setUp(t, {}, { isPartial: true })
  await assert.rejects(distribution.connect(B, options()), { code: 'full_mesh_node' })
  assert.ok(!self.calls().includes(`connect ${B}`))
  self.beam.isUnsafe = false
  await distribution.connect(B, options())
  assert.ok(self.calls().includes(`connect ${B}`))
  await distribution.disconnect(B, { ...options(), reason: 'not_chosen' })
  assert.deepEqual(self.calls(), [`disconnect ${B}`], 'the peer stays in the mesh')
})

test('with an old OTP a peer is disconnected only if that isolates no other node', async (t) => {
  const { port, self, distribution } = await setUp(t)
  const peer = await startBeam(t, B, { port })
  self.beam.links = [B]
  peer.beam.hasDisconnect = false
  for (const [own, its, code] of [
    [true, true, 'cut_unsafe'],
    [true, false, 'cut_unsafe'],
    [false, true, 'cut_unsafe'],
  ] as const) {
    self.beam.isUnsafe = own
    peer.beam.isUnsafe = its
    await assert.rejects(distribution.disconnect(B, options()), { code })
  }
  assert.deepEqual(self.calls(), [])
  peer.beam.isUnsafe = false
  await distribution.disconnect(B, options())
  assert.deepEqual([self.calls(), peer.calls()], [[`disconnect ${B}`], []])
})

test('a hidden peer is disconnected by the node itself', async (t) => {
  const { self, distribution } = await setUp(t)
  Object.assign(self.beam, { links: [B], hidden: [B] })
  await distribution.disconnect(B, options())
  assert.deepEqual(self.calls(), [`disconnect ${B}`])
})

test('a node announces its leave, disconnects itself and its hidden peers, and announces that it stays before it reconnects', async (t) => {
  const { self, distribution } = await setUp(t)
  Object.assign(self.beam, { links: [B, C], hidden: [C] })
  await distribution.leave([B, C], 'command')
  assert.deepEqual(self.calls(), ['says leaves', 'leave', `disconnect ${C}`])
  await distribution.leave([], 'command')
  assert.deepEqual(self.calls(), ['leave'])
  await distribution.connect(B, options())
  assert.deepEqual(self.calls(), ['says stays', `connect ${B}`])
  await distribution.connect(B, options())
  assert.deepEqual(self.calls(), [`connect ${B}`])
})

test('a leave notice from a peer is kept until that peer announces that it stays', async (t) => {
  const { self, clock, distribution } = await setUp(t)
  await distribution.list()
  const hear = async (...intents: string[]) => {
    for (const intent of intents) await self.tell(tuple(atom('says'), AGENT, atom(intent)))
    return (await distribution.report()).leaveNotices
  }
  assert.deepEqual(await hear('leaves'), { [B]: 0 })
  await clock.advance(1_000)
  assert.deepEqual(await hear('hesitates'), { [B]: 1_000 })
  assert.deepEqual(await hear('stays'), {})
})

test('a node that `global` connects again while it leaves disconnects again', async (t) => {
  const { self, clock, distribution } = await setUp(t)
  self.beam.visible = [[B], [B], []]
  const left = distribution.leave([B], 'command')
  for (const calls of [['says leaves', 'leave'], ['leave']]) {
    await until('a wait', () => clock.sleeping() === 1)
    assert.deepEqual(self.calls(), calls)
    await clock.advance(100)
  }
  await soon('the end', left)
  assert.deepEqual(self.calls(), ['leave'])
})

test('a hidden node closes all its connections, and so does one with an old OTP, if that is safe', async (t) => {
  const { self, distribution } = await setUp(t)
  Object.assign(self.beam, { links: [B, C], hiddenFlag: [], hasDisconnect: false })
  await distribution.leave([B], 'command')
  assert.deepEqual(self.calls(), ['says leaves', `disconnect ${B}`, `disconnect ${C}`])
  self.beam.hiddenFlag = ['false']
  await assert.rejects(distribution.leave([B], 'command'), { code: 'cut_unsafe' })
  self.beam.isUnsafe = false
  await distribution.leave([B], 'command')
  assert.deepEqual(self.calls(), [`disconnect ${B}`, `disconnect ${C}`])
})

test('the node asks its peers for their connections, and each missing result has its cause', async (t) => {
  const { self, distribution } = await setUp(t)
  self.beam.links = [B, C]
  self.beam.results = [
    tuple(atom('ok'), [SELF, C].map(atom)),
    tuple(atom('error'), tuple(atom('erpc'), atom('timeout'))),
  ]
  const asked = async (...nodes: string[]) => await distribution.linksOf?.(nodes, { ...options(), timeoutMs: 1_000 })
  const codeOf = (links: unknown) => (links as { code?: string }).code ?? links
  assert.deepEqual((await asked(SELF, B, 'app@127.0.0.4', C))?.map(codeOf), [
    [B, C],
    [SELF, C],
    'not_connected',
    'rpc_timeout',
  ])
  await assert.rejects(asked(B), { code: 'list_malformed', message: /1 results .*erpc:multicall.*\[/ })
})

test('configured functions replace the built-in ones', async (t) => {
  const { self, distribution } = await setUp(t, {
    connect: ['erlang', 'register', 'x'],
    disconnect: ['erlang', 'unregister', 'y'],
    list: ['erlang', 'nodes', 'hidden'],
  })
  self.beam.hidden = [C]
  await distribution.connect(B, options())
  await distribution.disconnect(B, options())
  assert.deepEqual(self.calls(), [`register x ${B}`, `unregister y ${B}`])
  assert.deepEqual(await distribution.list(), [C])
  assert.equal(distribution.linksOf, undefined)
})

test('a watcher that ends at once is an error with its reason, and the next try starts another', async (t) => {
  const { self, distribution } = await setUp(t)
  self.beam.fault = 'no names'
  await assert.rejects(distribution.list(), { code: 'watcher_ended', message: /no names/ })
  self.beam.fault = ''
  assert.deepEqual(await distribution.list(), [])
})

test('the agent keeps one connection, whatever its node says about the tick time', async (t) => {
  for (const tick of [60, tuple(atom('ongoing_change_to'), 60), atom('ignored')]) {
    const { self, distribution } = await setUp(t)
    self.beam.tick = tick
    for (let count = 0; count < 3; count++) await distribution.list()
    assert.equal(self.connections(), 1)
  }
})
