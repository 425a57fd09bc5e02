import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { EventEmitter, once } from 'node:events'
import { describe, test, type TestContext } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { deflateSync } from 'node:zlib'
import { findInterfaces } from '../../../agent/plugins/gossip/channel.ts'
import { createLibclusterWire, heartbeatOf } from '../../../agent/plugins/gossip/libcluster.ts'
import { createRollcallWire, type DecodedDatagram } from '../../../agent/plugins/gossip/wire.ts'
import { createGossipSource, type GossipSeams } from '../../../agent/plugins/gossip/source.ts'
import { openSource } from '../../../agent/plugins/open.ts'
import type { Observation } from '../../../core/model/member.ts'
import {
  type Heartbeat,
  CLOCK_TOLERANCE_MS,
  encodeHeartbeat,
  gossipOptionsSchema,
} from '../../../core/sources/gossip.ts'
import { CONTRACT_NOW } from '../../contract/http-contract.ts'
import { sourceContract, type Fixture } from '../../contract/source-contract.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { joinGroup } from '../../support/multicast-group.ts'
import { soon } from '../../support/until.ts'
import { random } from '../../support/rounds.ts'
import { contextOf, errorOf } from '../../support/observations.ts'

const SECRET = 'correct horse battery staple'
const interfaceOnly = { interface: '127.0.0.1', secret: SECRET }
const fast = { ...interfaceOnly, heartbeat: '100ms' }
const TIMEOUT = { timeout: 120_000 }

function beatOf(
  node: string,
  {
    at = Date.now(),
    sequence = 0,
    status = 'up',
  }: { at?: number; sequence?: number; status?: Heartbeat['status'] } = {},
): Required<Heartbeat> {
  return { node, status, stamp: { at, sequence } }
}

/** The datagram of a node in rollcall's own format. */
function datagramOf(
  node: string,
  { secret = SECRET, cluster, ...beat }: { secret?: string; cluster?: string } & Parameters<typeof beatOf>[1] = {},
) {
  return createRollcallWire({ secret, cluster }).encode(beatOf(node, beat)) ?? assert.fail('expected words')
}

/** The node that has sent a datagram in rollcall's own format. */
function senderOf(datagram: Uint8Array): string | undefined {
  return createRollcallWire({ secret: SECRET }).decode(datagram).heartbeat?.node
}

interface Listening {
  options: Record<string, unknown>
  self?: string
  listenOnly?: boolean
  seams?: GossipSeams
}

/** A source that is watched until the test ends. */
function listen(t: TestContext, { options, self, listenOnly, seams }: Listening) {
  const ended = new AbortController()
  t.after(() => ended.abort())
  const source = createGossipSource(seams)
  const log = createFakeLog()
  const context = contextOf('gossip', { self, listenOnly, signal: ended.signal, now: Date.now, log })
  const parsed = gossipOptionsSchema.parse(options)
  const given: Observation[] = []
  const more = new EventEmitter()
  const over = (async () => {
    for await (const observation of source.watch?.(parsed, context) ?? []) {
      assert.notEqual(observation.outcome, 'complete')
      given.push(observation)
      more.emit('given')
    }
  })()
  return {
    log,
    /** The next matching observation. Earlier calls have consumed the ones before it. */
    async until(isWanted: (observation: Observation) => boolean): Promise<Observation> {
      async function find(): Promise<Observation> {
        for (;;) {
          const observation = given.shift()
          if (observation === undefined) await once(more, 'given')
          else if (isWanted(observation)) return observation
        }
      }
      return await soon('an observation of the group', find())
    },
    /** The next new observation. */
    async next(): Promise<Observation> {
      given.length = 0
      return await this.until(() => true)
    },
    leave: async () => await source.leave?.(parsed, context),
    async end() {
      ended.abort()
      await over
    },
  }
}

/** A group, and the node a@h with fast heartbeats in it. */
async function setUp(t: TestContext, options: Record<string, unknown> = {}) {
  const group = await joinGroup(t)
  return { group, source: listen(t, { options: { ...fast, port: group.port, ...options }, self: 'a@h' }) }
}

/** An IPv4 address of an interface, as `os.networkInterfaces` lists it. */
const v4 = (address: string, netmask = '255.255.255.0', internal = false) =>
  ({ address, netmask, family: 'IPv4', mac: '', internal, cidr: null }) as const
const LOOPBACK = v4('127.0.0.1', '255.0.0.0', true)

const names = ({ members = [] }: Observation) =>
  members.map(({ node, status }) => (status === 'up' ? node : `${node} ${status}`)).sort()
const naming =
  (...nodes: string[]) =>
  (observation: Observation) =>
    names(observation).join() === nodes.join()

/** Sends the datagrams as soon as the tested source has sent its first one. */
async function responding(
  t: TestContext,
  datagrams: readonly Uint8Array[],
  rest: Partial<Fixture> = {},
): Promise<Fixture> {
  const group = await joinGroup(t)
  const asked = group.receive()
  const reply = async () => {
    await asked
    for (const datagram of datagrams) await group.send(datagram)
  }
  void reply()
  return {
    options: { ...interfaceOnly, port: group.port },
    // The source does not list itself. So it gets another name here, and the fixtures' usual node is one of the others.
    context: { self: 'listener@10.0.0.9' },
    nodes: ['app@10.0.0.1', 'app@10.0.0.2'],
    asked,
    ...rest,
  }
}

const at = CONTRACT_NOW
const good = [
  datagramOf('app@10.0.0.1', { at }),
  datagramOf('app@10.0.0.2', { at }),
  datagramOf('app@10.0.0.1', { at: at + 1 }),
]

sourceContract({
  name: 'gossip',
  kind: 'gossip',
  load: () => createGossipSource(),
  methods: ['watch'],
  listens: true,
  good: { port: 45_893, group: '239.1.1.1', interface: 'eth0', secret: SECRET, cluster: 'blue', heartbeat: '1s' },
  bad: {
    port: 0,
    group: '10.0.0.1',
    interface: '',
    bind: 'lo',
    ttl: 300,
    secret: '',
    cluster: '',
    heartbeat: '0s',
    wire: 'serf',
  },
  lists: (t) => responding(t, good),
  invalidEntries: {
    'a datagram of another program': (t) => responding(t, [Buffer.from('M-SEARCH * HTTP/1.1'), ...good]),
    'a name that is none': (t) => responding(t, [datagramOf('app', { at }), ...good]),
    'a datagram of 60,000 bytes': (t) => responding(t, [Buffer.alloc(60_000), ...good]),
  },
  failing: {
    'an interface that is not there': () => ({
      options: { ...interfaceOnly, interface: 'none0' },
      code: 'gossip_interface',
    }),
    'an address that is not there': () => ({ options: { ...interfaceOnly, bind: '203.0.113.1' }, code: 'gossip_bind' }),
    'a port that is taken': async (t) => {
      const holder = createSocket('udp4').bind(0)
      t.after(() => holder.close())
      await once(holder, 'listening')
      return { options: { ...interfaceOnly, port: holder.address().port }, code: 'gossip_bind' }
    },
    'a network on which it does not hear even itself': async (t) => {
      const { port } = await joinGroup(t)
      // On Linux, a socket that is bound to an address receives no multicast.
      return { options: { ...fast, port, bind: '127.0.0.1' }, code: 'gossip_deaf' }
    },
  },
  hangs: (t) => responding(t, []),
})

describe('gossip', () => {
  for (const options of [
    { secret: SECRET },
    { secret: SECRET, cluster: 'blue' },
    { wire: 'libcluster', secret: undefined },
    { wire: 'libcluster', secret: SECRET },
  ]) {
    test(`finds others by ${JSON.stringify(options)}`, TIMEOUT, async (t) => {
      const { port } = await joinGroup(t)
      const given = { ...fast, port, ...options }
      const nodes = ['a@10.0.0.1', 'b@10.0.0.2', 'c@10.0.0.3']
      const sources = nodes.map((self) => listen(t, { options: given, self }))
      await Promise.all(
        sources.map((source, index) => source.until(naming(...nodes.filter((_, other) => other !== index)))),
      )
      assert.deepEqual(
        sources.flatMap(({ log }) => log.lines),
        [],
      )
    })
  }

  test('finds nodes that use broadcast, with broadcast', TIMEOUT, async (t) => {
    const { port } = await joinGroup(t)
    const options = { ...fast, port, broadcast: true }
    const [a, b] = [listen(t, { options, self: 'a@h' }), listen(t, { options, self: 'b@h' })]
    await Promise.all([a.until(naming('b@h')), b.until(naming('a@h'))])
  })

  test('announces itself at once and with each heartbeat, and stops with its watch', TIMEOUT, async (t) => {
    const { group, source } = await setUp(t)
    await source.until(() => group.received.length >= 3)
    await source.end()
    const beats = group.received.map((datagram) => createRollcallWire({ secret: SECRET }).decode(datagram))
    for (const heard of beats) assert.equal('heartbeat' in heard && heard.heartbeat.status, 'up')
  })

  test('lists no node while it is alone, but only after one heartbeat', TIMEOUT, async (t) => {
    const { group, source } = await setUp(t)
    const { outcome, members } = await source.until(() => true)
    assert.deepEqual([outcome, members], ['partial', []])
    await group.receive(2)
  })

  test('only listens with listenOnly, or without a name of its own', TIMEOUT, async (t) => {
    const group = await joinGroup(t)
    const options = { ...fast, port: group.port }
    const listeners = [listen(t, { options, self: 'a@h', listenOnly: true }), listen(t, { options })]
    const found = Promise.all(listeners.map((listener) => listener.until(naming('b@h'))))
    const state = { isFound: false }
    const noted = found.then(() => (state.isFound = true))
    // The listeners do not report when they are ready, so the datagram is repeated until both have received it.
    while (!state.isFound) {
      await group.send(datagramOf('b@h'))
      await turn()
    }
    await noted
    for (const datagram of group.received) assert.equal(senderOf(datagram), 'b@h')
  })

  test('rollcall look gives the nodes that it heard in its time', TIMEOUT, async (t) => {
    const group = await joinGroup(t)
    const options = gossipOptionsSchema.parse({ ...fast, port: group.port }) as Record<string, unknown>
    listen(t, { options: { ...fast, port: group.port }, self: 'b@h' })
      .until(() => false)
      .catch(() => undefined)
    const config = { id: 'lan', kind: 'gossip', options }
    const source = await openSource(config, {
      topology: 'web',
      intervalMs: 5_000,
      self: 'a@h',
      log: createFakeLog(),
      listenMs: 400,
    })
    const { signal } = new AbortController()
    let heard: string[]
    // On a busy machine, its time may be over before b@h has sent its first datagram.
    do heard = names(await source.look(signal))
    while (heard.length === 0)
    assert.deepEqual(heard, ['b@h'])
    assert.ok(group.received.every((datagram) => senderOf(datagram) === 'b@h'))
  })

  test('a lookup of an agent announces the node, and lasts one heartbeat', TIMEOUT, async (t) => {
    const group = await joinGroup(t)
    const options = gossipOptionsSchema.parse({ ...fast, port: group.port }) as Record<string, unknown>
    const config = { id: 'lan', kind: 'gossip', options }
    const source = await openSource(config, { topology: 'web', intervalMs: 0, self: 'a@h', log: createFakeLog() })
    let seen: Observation
    // On a busy machine the lookup may end before the first heartbeat does. Then the source says that it has heard nothing.
    do seen = await source.look(new AbortController().signal)
    while (seen.outcome === 'failed' && ['nothing_heard', 'gossip_deaf'].includes(seen.error.code))
    assert.equal(seen.outcome, 'partial')
    assert.ok(group.received.some((datagram) => senderOf(datagram) === 'a@h'))
  })

  test('a node that leaves announces that to all, and continues to do so', TIMEOUT, async (t) => {
    const group = await joinGroup(t)
    const options = { ...fast, port: group.port, secret: SECRET }
    const [a, b] = [listen(t, { options, self: 'a@h' }), listen(t, { options, self: 'b@h' })]
    await Promise.all([a.until(naming('b@h')), b.until(naming('a@h'))])
    await a.leave()
    await b.until(naming('a@h leaving'))
    const before = group.received.length
    await a.until(() => group.received.length > before + 4)
    assert.deepEqual(names(await b.next()), ['a@h leaving'])
  })

  test('a node that leaves without a watch announces that too', TIMEOUT, async (t) => {
    const group = await joinGroup(t)
    const source = createGossipSource()
    const options = gossipOptionsSchema.parse({ ...fast, port: group.port, secret: SECRET })
    await source.leave?.(options, contextOf('gossip', { self: 'a@h', now: Date.now }))
    await group.receive(3)
    const { decode } = createRollcallWire({ secret: SECRET })
    for (const datagram of group.received) {
      const heard = decode(datagram)
      assert.equal('heartbeat' in heard && heard.heartbeat.status, 'leaving')
    }
  })

  test("a node that leaves sends nothing more in libcluster's format", TIMEOUT, async (t) => {
    const { group, source } = await setUp(t, { wire: 'libcluster' })
    await source.until(() => group.received.length > 0)
    await source.leave()
    await source.next()
    const before = group.received.length
    for (let count = 0; count < 5; count++) assert.equal((await source.next()).outcome, 'partial')
    assert.equal(group.received.length, before)
  })

  const unencrypted = Buffer.from(`rollcall\x01\x00${encodeHeartbeat(beatOf('b@h'), '')}`)
  const strangers: [string, Record<string, unknown>, Uint8Array, RegExp | undefined][] = [
    ['one without a secret', {}, unencrypted, /without a secret/],
    ['one with another secret', { secret: SECRET }, datagramOf('b@h', { secret: 'x' }), /another secret/],
    ['one of another cluster', { cluster: 'a' }, datagramOf('b@h', { cluster: 'b' }), undefined],
    ['one of libcluster', {}, heartbeatOf('b@h'), /other wire/],
    [
      'one of libcluster without a secret',
      { wire: 'libcluster', secret: SECRET },
      heartbeatOf('b@h'),
      /without a secret/,
    ],
    [
      'one of libcluster that is not distributed',
      { wire: 'libcluster', secret: undefined },
      heartbeatOf('nonode@nohost'),
      /nonode@nohost.*start it with a name/,
    ],
    ['one of rollcall among libcluster nodes', { wire: 'libcluster' }, datagramOf('b@h'), /other wire/],
    ['one of a later version', {}, Buffer.from('rollcall\x02\x00{}'), /another version/],
    [
      'one with a secret whose clock is 6 minutes ahead',
      { secret: SECRET },
      datagramOf('b@h', { secret: SECRET, at: Date.now() + CLOCK_TOLERANCE_MS + 60_000 }),
      /clock/,
    ],
    ['one of more than 1,400 bytes', {}, Buffer.concat([datagramOf('b@h'), Buffer.alloc(1_400, ' ')]), /not gossip/],
  ]
  for (const [who, options, datagram, line] of strangers) {
    test(`ignores ${who}, and ${line === undefined ? 'does not mind' : 'says so once'}`, TIMEOUT, async (t) => {
      const { group, source } = await setUp(t, options)
      await group.receive()
      await group.send(datagram)
      await group.send(datagram)
      const { members } = await source.until(() => group.received.length >= 5)
      assert.deepEqual(members, [])
      assert.equal(source.log.lines.length, line === undefined ? 0 : 1)
      if (line !== undefined) assert.match(source.log.lines.join(), line)
    })
  }

  test('a replayed datagram changes nothing', TIMEOUT, async (t) => {
    const { group, source } = await setUp(t, { secret: SECRET })
    await group.receive()
    const now = Date.now()
    const leaveNotice = datagramOf('b@h', { secret: SECRET, at: now, status: 'leaving' })
    await group.send(leaveNotice)
    await source.until(naming('b@h leaving'))
    await group.send(datagramOf('b@h', { secret: SECRET, at: now + 1 }))
    await source.until(naming('b@h'))
    await group.send(leaveNotice)
    const before = group.received.length
    assert.deepEqual(names(await source.until(() => group.received.length > before + 1)), ['b@h'])
  })

  test('a heartbeat that was recorded more than 5 minutes ago does not bring its node back', TIMEOUT, async (t) => {
    const { group, source } = await setUp(t, { secret: SECRET })
    await group.receive()
    await group.send(datagramOf('b@h', { secret: SECRET, at: Date.now() - 301_000 }))
    await group.send(datagramOf('c@h', { secret: SECRET }))
    assert.deepEqual(names(await source.until((seen) => names(seen).includes('c@h'))), ['c@h'])
  })

  test('reports a failure of the network, and joins the group again within a heartbeat', TIMEOUT, async (t) => {
    const group = await joinGroup(t)
    let isUp = true
    const interfaces = () => (isUp ? { lo: [LOOPBACK] } : {})
    const options = { port: group.port, heartbeat: '100ms', secret: SECRET }
    const source = listen(t, { options, self: 'a@h', seams: { interfaces } })
    await source.until(({ outcome }) => outcome === 'partial')
    isUp = false
    const failed = await source.until(({ outcome }) => outcome === 'failed')
    assert.equal(errorOf(failed).code, 'gossip_interface')
    isUp = true
    const mended = await source.until(() => true)
    assert.equal(mended.outcome, 'partial')
    await group.send(datagramOf('b@h'))
    await source.until(naming('b@h'))
  })

  test('an interface that comes up later is joined too', TIMEOUT, async (t) => {
    const group = await joinGroup(t)
    let up: Record<string, object[]> = { tun0: [v4('203.0.113.7', '255.0.0.0', true)] }
    const source = listen(t, {
      options: { port: group.port, heartbeat: '100ms', secret: SECRET },
      self: 'a@h',
      seams: { interfaces: () => up },
    })
    const failed = await source.until(({ outcome }) => outcome === 'failed')
    assert.equal(errorOf(failed).code, 'gossip_interface')
    // An interface without multicast must not prevent the use of the other one.
    up = { ...up, lo: [LOOPBACK] }
    await source.until(({ outcome }) => outcome === 'partial')
  })

  test('a flood is read up to a limit for each heartbeat, and reported once', TIMEOUT, async (t) => {
    const group = await joinGroup(t)
    const source = listen(t, { options: { ...interfaceOnly, heartbeat: '30s', port: group.port }, self: 'a@h' })
    source.until(() => false).catch(() => undefined)
    await group.receive()
    const datagram = datagramOf('b@h', { cluster: 'x' })
    let sent = 0
    while (!source.log.lines.some((line) => line.includes('floods'))) {
      for (let count = 0; count < 32; count++) await group.send(datagram)
      sent += 32
      assert.ok(sent < 100_000, 'expected a limit, got none')
      await turn()
    }
    assert.equal(source.log.lines.length, 1)
    assert.ok(sent >= 20_000, `${sent} datagrams, of which the system drops some`)
  })
})

describe('the datagrams', () => {
  test('of libcluster have the same bytes as from OTP 25 and 26', () => {
    const otp25 = '6865617274626561743a3a8374000000016400046e6f646564000f6d79617070403132372e302e302e31'
    const otp26 = '6865617274626561743a3a83740000000177046e6f6465770e6f746865724031302e302e302e32'
    assert.equal(heartbeatOf('myapp@127.0.0.1', 'latin1').toString('hex'), otp25)
    assert.equal(heartbeatOf('other@10.0.0.2').toString('hex'), otp26)
    const { decode } = createLibclusterWire({})
    assert.deepEqual(decode(Buffer.from(otp25, 'hex')), { heartbeat: { node: 'myapp@127.0.0.1', status: 'up' } })
    assert.deepEqual(decode(Buffer.from(otp26, 'hex')), { heartbeat: { node: 'other@10.0.0.2', status: 'up' } })
  })

  test('of libcluster with a secret can be read', () => {
    const sealed =
      '000102030405060708090a0b0c0d0e0f0293fcf646d248542d82eea283216c7341d5b9834207a5dde4a78add66a5de87f7343f79bcdc4b18b720e05a611ff2cd'
    const { decode } = createLibclusterWire({ secret: 'somepassword' })
    assert.deepEqual(decode(Buffer.from(sealed, 'hex')), { heartbeat: { node: 'other@10.0.0.2', status: 'up' } })
  })

  test('of libcluster may have atoms with long lengths and further keys, but only an atom as the node', () => {
    const { decode } = createLibclusterWire({})
    const map = (hex: string) => decode(Buffer.concat([Buffer.from('heartbeat::'), Buffer.from(hex, 'hex')]))
    const node = '7600046e6f6465' // ATOM_UTF8_EXT
    const small = '73046e6f6465' // SMALL_ATOM_EXT
    assert.deepEqual(map(`837400000001${node}760003614068`), { heartbeat: { node: 'a@h', status: 'up' } })
    assert.deepEqual(map(`837400000001${small}7303614068`), { heartbeat: { node: 'a@h', status: 'up' } })
    assert.deepEqual(map(`837400000002770161610177046e6f64657703614068`), { heartbeat: { node: 'a@h', status: 'up' } })
    for (const hex of [
      `837400000001${node}6d00000003614068`, // a binary
      `837400000001${node}6b0003614068`, // a string
      `837400000001${node}770161`, // an atom that is no name
      '837400000000', // nothing
      '83770161', // no map
      '83', // no term
      `837400000001${node}7703614068ff`, // more than a term
    ]) {
      assert.deepEqual(map(hex), { refused: 'malformed' }, hex)
    }
  })

  test('of libcluster that are compressed are not inflated', () => {
    const { decode } = createLibclusterWire({})
    const term = Buffer.from('740000000177046e6f64657703614068', 'hex')
    const plain = Buffer.concat([Buffer.from('heartbeat::'), Buffer.of(131), term])
    const size = Buffer.of(0, 0, 0, term.length)
    const compressed = Buffer.concat([Buffer.from('heartbeat::'), Buffer.of(131, 80), size, deflateSync(term)])
    assert.deepEqual(decode(plain), { heartbeat: { node: 'a@h', status: 'up' } })
    assert.deepEqual(decode(compressed), { refused: 'malformed' })
  })

  test('of rollcall differ each time, and one changed bit in an encrypted one is noticed', () => {
    const wire = createRollcallWire({ secret: SECRET })
    const beat = beatOf('a@h')
    const [one, other] = [wire.encode(beat), wire.encode(beat)]
    assert.ok(one && other)
    assert.notDeepEqual(one, other)
    assert.deepEqual(wire.decode(one), { heartbeat: beat })
    for (let bit = 0; bit < 8 * one.length; bit++) {
      const changed = Buffer.from(one)
      changed[bit >> 3] = (changed[bit >> 3] ?? 0) ^ (1 << (bit & 7))
      assert.ok('refused' in wire.decode(changed), `bit ${bit}`)
    }
  })

  test('of rollcall show neither the node nor the cluster if they are encrypted', () => {
    const sealed = Buffer.from(datagramOf('app@10.0.0.1', { secret: SECRET, cluster: 'blue' }))
    assert.ok(!sealed.includes('app@') && !sealed.includes('blue'))
  })

  const wires = {
    'rollcall with a secret': createRollcallWire({ secret: SECRET }),
    'libcluster, plain': createLibclusterWire({}),
    'libcluster with a secret': createLibclusterWire({ secret: SECRET }),
  }
  for (const [what, wire] of Object.entries(wires)) {
    test(`that are malformed never make the parser throw: ${what}, 25,000 of them`, TIMEOUT, () => {
      const next = random(42)
      const chance = (below: number) => Math.floor(next() * below)
      const seeds = Object.values(wires).map(({ encode }) => Buffer.from(encode(beatOf('app@10.0.0.1')) ?? []))
      const counts: Record<string, number> = {}
      for (let count = 0; count < 25_000; count++) {
        const heard: DecodedDatagram = wire.decode(mutate(seeds[chance(seeds.length)] ?? Buffer.alloc(0), chance))
        const kind = 'heartbeat' in heard ? 'heartbeat' : heard.refused
        counts[kind] = (counts[kind] ?? 0) + 1
      }
      assert.ok(Object.keys(counts).length >= 3, JSON.stringify(counts))
    })
  }
})

/** Changes, cuts, repeats or inserts a few bytes. */
function mutate(seed: Buffer, chance: (below: number) => number): Buffer {
  const bytes = Buffer.from(seed)
  for (let left = chance(4); left > 0; left--) bytes[chance(bytes.length)] = chance(256)
  const [from, to] = [chance(bytes.length + 1), chance(bytes.length + 1)]
  switch (chance(4)) {
    case 0:
      return bytes.subarray(0, to)
    case 1:
      return Buffer.concat([bytes.subarray(0, to), bytes.subarray(from)])
    case 2:
      return Buffer.concat([bytes.subarray(0, to), Buffer.alloc(chance(64), chance(256)), bytes.subarray(to)])
    default:
      return bytes
  }
}

describe('the interfaces', () => {
  const v6 = { ...v4('fe80::1', 'ffff::'), family: 'IPv6', scopeid: 1 } as const
  const all = {
    lo: [LOOPBACK],
    eth0: [v6, v4('10.0.0.5'), v4('10.0.9.5')],
    eth1: [v4('10.1.0.5', '255.255.252.0')],
    sit0: [v6],
  }
  const cases: [string, string | undefined, string[]][] = [
    ['all but the loopback, by default', undefined, ['eth0 10.0.0.5 10.0.0.255', 'eth1 10.1.0.5 10.1.3.255']],
    ['the one of a name', 'eth1', ['eth1 10.1.0.5 10.1.3.255']],
    ['the one of an address, a second one too', '10.0.9.5', ['eth0 10.0.9.5 10.0.9.255']],
    ['the loopback where it is wanted', '127.0.0.1', ['lo 127.0.0.1 127.255.255.255']],
  ]
  for (const [what, wanted, expected] of cases) {
    test(`that are used: ${what}`, () => {
      const found = findInterfaces(all, wanted).map(({ name, address, broadcast }) => `${name} ${address} ${broadcast}`)
      assert.deepEqual(found, expected)
    })
  }

  test('that are used: the loopback if there is no other', () => {
    assert.deepEqual(
      findInterfaces({ lo: all.lo }).map(({ name }) => name),
      ['lo'],
    )
  })

  test('that are missing are reported, with the existing ones', () => {
    const message = /wlan0 with an IPv4 address.* lo \(127\.0\.0\.1\), eth0 \(10\.0\.0\.5\), eth1/
    assert.throws(() => findInterfaces(all, 'wlan0'), { code: 'gossip_interface', message })
  })
})
