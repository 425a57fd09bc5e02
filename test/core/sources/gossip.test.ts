import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { parseConfig } from '../../../core/config/config.ts'
import { plan } from '../../../core/plan/plan.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import {
  type Heartbeat,
  CLOCK_TOLERANCE_MS,
  createHeartbeatTable,
  encodeHeartbeat,
  parseHeartbeat,
  stampAfter,
} from '../../../core/sources/gossip.ts'
import type { State } from '../../../core/plan/state.ts'

const NOW = 1_700_000_000_000

describe('the options of gossip', () => {
  function parse(options: object) {
    const gossip = { secret: 's', ...options }
    const config = parseConfig({ topologies: { web: { sources: [{ gossip }] } } }, { file: 'f', env: {} })
    return config.topologies.web?.sources[0]?.options
  }

  test('have the defaults of libcluster if it has them', () => {
    assert.deepEqual(parse({}), {
      secret: 's',
      port: 45_892,
      bind: '0.0.0.0',
      ttl: 1,
      broadcast: false,
      heartbeat: 5_000,
      wire: 'rollcall',
    })
  })

  test("need no secret with libcluster's format, which may have none", () => {
    assert.equal(parse({ secret: undefined, wire: 'libcluster' }).secret, undefined)
  })

  const invalid: [string, unknown, RegExp][] = [
    ['a missing secret', { secret: undefined }, /gossip\.secret: .*Add secret: "\$\{GOSSIP_SECRET\}"/],
    [
      'an empty secret',
      { secret: '' },
      /gossip\.secret: expected a non-empty string, got a string that is not shown here/,
    ],
    ['a secret that is null', { secret: null }, /gossip\.secret: expected a string, got nothing/],
    ['a group that is not an address', { group: 'all' }, /gossip\.group: expected an IPv4 address, got "all"/],
    ['a group that is not a multicast address', { group: '10.0.0.255' }, /gossip\.group: expected a multicast group/],
    [
      'a multicast group to broadcast to',
      { group: '233.252.1.32', broadcast: true },
      /gossip\.group: expected a broad/,
    ],
    ['a cluster that the wire cannot carry', { cluster: 'a', wire: 'libcluster' }, /gossip\.cluster: libcluster/],
    ['a cluster of 65 characters', { cluster: 'a'.repeat(65) }, /gossip\.cluster: expected 1 to 64 printable/],
    ['a heartbeat of 1 ms', { heartbeat: '1ms' }, /gossip\.heartbeat: expected a duration of 100ms to 30s, got "1ms"/],
    ['a heartbeat of a minute', { heartbeat: '1m' }, /gossip\.heartbeat: expected a duration of 100ms to 30s/],
    ['a ttl of 256', { ttl: 256 }, /gossip\.ttl: expected at most 255/],
  ]
  for (const [what, gossip, message] of invalid) {
    test(`reject ${what}`, () => assert.throws(() => parse(gossip), { code: 'config', message }))
  }
})

describe('the body of a datagram', () => {
  const heartbeat: Required<Heartbeat> = { node: 'app@10.0.0.1', status: 'leaving', stamp: { at: NOW, sequence: 7 } }

  test('contains the encoded heartbeat', () => {
    const body = '{"node":"app@10.0.0.1","cluster":"blue","status":"leaving","at":1700000000000,"sequence":7}'
    assert.equal(encodeHeartbeat(heartbeat, 'blue'), body)
    assert.deepEqual(parseHeartbeat(body), { heartbeat, cluster: 'blue' })
  })

  test('may contain more in a later version', () => {
    assert.deepEqual(parseHeartbeat(encodeHeartbeat(heartbeat, '').replace('{', '{"more":[1],')), {
      heartbeat,
      cluster: '',
    })
  })

  const broken: Record<string, object> = {
    'without a node': { node: undefined },
    'with a node without a host': { node: 'app' },
    'with a node of 300 bytes': { node: `app@${'a'.repeat(300)}` },
    'with a name in Unicode': { node: 'app@hôst' },
    'with another status': { status: 'down' },
    'with a time that is text': { at: String(NOW) },
    'with a time before the epoch': { at: -1 },
    'with a time that is no whole number': { at: 1e300 },
    'without a sequence': { sequence: undefined },
  }
  for (const [what, change] of Object.entries(broken)) {
    test(`${what} is rejected`, () => {
      const body = { node: 'app@10.0.0.1', cluster: '', status: 'up', at: NOW, sequence: 0, ...change }
      assert.equal(parseHeartbeat(JSON.stringify(body)), undefined)
    })
  }

  test('that is not JSON, or not an object, is rejected', () => {
    for (const body of ['', '{', '[]', 'null', '7', '['.repeat(1_000)]) assert.equal(parseHeartbeat(body), undefined)
  })
})

describe('stamps', () => {
  test('grow with the clock, within one ms, and while the clock is a little behind', () => {
    const first = stampAfter(undefined, NOW)
    const second = stampAfter(first, NOW)
    const third = stampAfter(second, NOW - 1_000)
    assert.deepEqual(
      [first, second, third].map(({ at, sequence }) => [at - NOW, sequence]),
      [
        [0, 0],
        [0, 1],
        [0, 2],
      ],
    )
    assert.deepEqual(stampAfter(third, NOW + 1), { at: NOW + 1, sequence: 0 })
  })

  test('follow the clock again after it was so far ahead that no node accepted it', () => {
    const wrong = stampAfter(undefined, NOW + CLOCK_TOLERANCE_MS + 1)
    assert.deepEqual(stampAfter(wrong, NOW), { at: NOW, sequence: 0 })
  })
})

describe('the list of heard nodes', () => {
  const heartbeat = (node: string, at: number, sequence = 0, status: Heartbeat['status'] = 'up'): Heartbeat => {
    return { node, status, stamp: { at, sequence } }
  }
  const names = (nodes: ReturnType<typeof createHeartbeatTable>, now: number) =>
    nodes.members(now).map(({ node, status }) => (status === 'up' ? node : `${node} ${status}`))

  test('has the nodes in the order in which they were heard, and reports which heartbeats change the list', () => {
    const nodes = createHeartbeatTable({ heardMs: 60_000 })
    assert.equal(nodes.note(heartbeat('b@h', NOW), NOW), 'changed')
    assert.equal(nodes.note(heartbeat('a@h', NOW), NOW), 'changed')
    assert.equal(nodes.note(heartbeat('b@h', NOW + 1), NOW + 1), 'known')
    assert.deepEqual(names(nodes, NOW + 1), ['b@h', 'a@h'])
  })

  test('ignores duplicate and late heartbeats', () => {
    const nodes = createHeartbeatTable({ heardMs: 60_000 })
    nodes.note(heartbeat('a@h', NOW, 1), NOW)
    assert.equal(nodes.note(heartbeat('a@h', NOW, 1, 'leaving'), NOW), 'old')
    assert.equal(nodes.note(heartbeat('a@h', NOW, 0, 'leaving'), NOW), 'old')
    assert.equal(nodes.note(heartbeat('a@h', NOW - 1, 5, 'leaving'), NOW), 'old')
    assert.deepEqual(names(nodes, NOW), ['a@h'])
    assert.equal(nodes.note(heartbeat('a@h', NOW, 2, 'leaving'), NOW), 'changed')
  })

  test('notices that a node leaves, and that it comes back', () => {
    const nodes = createHeartbeatTable({ heardMs: 60_000 })
    nodes.note(heartbeat('a@h', NOW), NOW)
    assert.equal(nodes.note(heartbeat('a@h', NOW + 1, 0, 'leaving'), NOW), 'changed')
    assert.deepEqual(names(nodes, NOW), ['a@h leaving'])
    assert.equal(nodes.note(heartbeat('a@h', NOW + 2), NOW), 'changed')
    assert.deepEqual(names(nodes, NOW), ['a@h'])
  })

  test('drops a node that was silent for too long, and reports its return as news', () => {
    const nodes = createHeartbeatTable({ heardMs: 60_000 })
    nodes.note(heartbeat('a@h', NOW), NOW)
    assert.deepEqual(names(nodes, NOW + 59_999), ['a@h'])
    assert.deepEqual(names(nodes, NOW + 60_000), [])
    nodes.sweep(NOW + 60_000)
    assert.equal(nodes.note(heartbeat('a@h', NOW + 60_001), NOW + 60_001), 'changed')
  })

  test('accepts the leave of a node only once, for as long as it could be replayed', () => {
    const nodes = createHeartbeatTable({ heardMs: 60_000 })
    const at = NOW + CLOCK_TOLERANCE_MS
    nodes.note(heartbeat('a@h', at, 0, 'leaving'), NOW)
    for (let now = NOW; now < NOW + 4 * CLOCK_TOLERANCE_MS; now += 10_000) {
      nodes.sweep(now)
      assert.match(nodes.note(heartbeat('a@h', at, 0, 'leaving'), now), /old|skewed/)
    }
  })

  test('recovers at the next heartbeat from recorded ones that are replayed to a new listener, and disconnects nobody', () => {
    const [nodes, a] = [createHeartbeatTable({ heardMs: 60_000 }), 'a@h']
    const recorded = [heartbeat(a, NOW - 290_000), heartbeat(a, NOW - 240_000, 0, 'leaving')]
    let state: State | undefined
    for (let now = NOW; now < NOW + 300_000; now += 5_000) {
      for (const old of recorded) nodes.note(old, now)
      const heard = { source: 'gossip', outcome: 'partial', reason: 'heard', listens: true } as const
      for (const at of [now, now + 1_000]) {
        if (at > now) nodes.note(heartbeat(a, at), at)
        const observations = [{ ...heard, at, members: nodes.members(at) }]
        const web = { sources: ['gossip'], intervalMs: 5_000, policy: defaultPolicy, observations }
        const planned = plan(state, { self: 'b@h', now: at, links: [a], topologies: { web } })
        state = planned.state
        assert.deepEqual(planned.disconnect, [])
      }
      assert.deepEqual(names(nodes, now + 1_000), [a])
    }
  })

  test('ignores a node whose clock differs by more than the tolerance, in either direction', () => {
    const nodes = createHeartbeatTable({ heardMs: 60_000 })
    assert.equal(nodes.note(heartbeat('a@h', NOW + CLOCK_TOLERANCE_MS), NOW), 'changed')
    assert.equal(nodes.note(heartbeat('b@h', NOW - CLOCK_TOLERANCE_MS), NOW), 'changed')
    assert.equal(nodes.note(heartbeat('c@h', NOW + CLOCK_TOLERANCE_MS + 1), NOW), 'skewed')
    assert.equal(nodes.note(heartbeat('d@h', NOW - CLOCK_TOLERANCE_MS - 1), NOW), 'skewed')
    assert.deepEqual(names(nodes, NOW), ['a@h', 'b@h'])
  })

  test('accepts a heartbeat without a stamp each time, and forgets the node when it is no longer listed', () => {
    const nodes = createHeartbeatTable({ heardMs: 60_000, limit: 1 })
    assert.equal(nodes.note({ node: 'a@h', status: 'up' }, NOW), 'changed')
    assert.equal(nodes.note({ node: 'a@h', status: 'up' }, NOW + 1), 'known')
    nodes.sweep(NOW + 60_001)
    assert.equal(nodes.note({ node: 'b@h', status: 'up' }, NOW + 60_001), 'changed')
  })

  test('has room for 20,000 nodes', () => {
    const nodes = createHeartbeatTable({ heardMs: 60_000 })
    const results = Array.from({ length: 20_001 }, (_, index) => nodes.note(heartbeat(`n${index}@h`, NOW), NOW))
    assert.deepEqual([results.at(-2), results.at(-1)], ['changed', 'full'])
  })

  test('accepts no new node at its limit, keeps the known ones and has room again after their time', () => {
    const nodes = createHeartbeatTable({ heardMs: 60_000, limit: 2 })
    nodes.note(heartbeat('a@h', NOW), NOW)
    nodes.note(heartbeat('b@h', NOW), NOW)
    assert.equal(nodes.note(heartbeat('c@h', NOW), NOW), 'full')
    assert.equal(nodes.note(heartbeat('a@h', NOW + 1), NOW), 'known')
    const later = NOW + 2 * CLOCK_TOLERANCE_MS + 1
    nodes.sweep(later)
    assert.equal(nodes.note(heartbeat('c@h', later), later), 'changed')
  })
})
