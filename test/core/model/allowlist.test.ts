import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { PlanTopology } from '../../../core/plan/types.ts'
import { type Dialable, isHostEntry, withDialable } from '../../../core/model/allowlist.ts'
import type { Member, Observation } from '../../../core/model/member.ts'
import { isNodeName } from '../../../core/model/node-name.ts'
import { plan } from '../../../core/plan/plan.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'

const SELF = 'a@192.0.2.1'

function answer(members: readonly Member[]): Observation {
  return { source: 's', at: 1_000, outcome: 'complete', members: [...members] }
}

/** Whether a node may be dialled. */
function isDialable(node: string, given: Dialable, address?: Member['address']): boolean {
  const [member] =
    withDialable(answer([{ node, status: 'up', ...(address && { address }) }]), given, { self: SELF }).members ?? []
  return isNodeName(member?.node)
}

test('hosts narrows who is dialled: addresses by CIDR range, names by label', () => {
  const hosts = ['10.0.0.0/8', '2001:db8::/33', '192.0.2.7', '*.web.internal', 'app-*']
  const inside = [
    '10.255.0.1',
    '2001:db8:7fff::1',
    '192.0.2.7',
    '::ffff:10.0.0.1',
    'b.web.internal',
    'B.WEB.internal',
    'app-7',
  ]
  const outside = [
    '11.0.0.1',
    '2001:db8:8000::1',
    '192.0.2.70',
    'web.internal',
    'a.b.web.internal',
    'x.web.internal.evil',
  ]
  // inet_aton reads each of these as an address.
  const disguised = ['167772161', '0x0a000001', '10.1', '010.0.0.1', 'app-7.evil.example', '10.0.0.1.evil.example']
  for (const host of inside) assert.ok(isDialable(`b@${host}`, { hosts }), host)
  for (const host of [...outside, ...disguised]) assert.ok(!isDialable(`b@${host}`, { hosts }), host)
  // A listed address is dialled instead of the host in the name.
  assert.ok(!isDialable('b@10.0.0.1', { hosts }, { host: '203.0.113.9', port: 9_100 }))
  assert.ok(isDialable('b@10.0.0.1', { hosts }, { host: '10.0.0.2', port: 9_100 }))
})

test('allow narrows who is dialled by name, and this node itself always stays', () => {
  assert.ok(isDialable('web@203.0.113.9', { allow: ['db@*', 'web@*'] }))
  assert.ok(!isDialable('evil@10.0.0.1', { allow: ['web@*'] }))
  assert.ok(isDialable(SELF, { hosts: ['10.0.0.0/8'], allow: ['web@*'] }))
})

test('an entry of hosts that would match by accident is rejected', () => {
  for (const entry of ['10.0.0.0/8', '::/0', '::1', 'web', '*.internal', 'app-*.web'])
    assert.ok(isHostEntry(entry), entry)
  for (const entry of ['', '*', '10.*', '10.0.0.0/33', '10.0.0.0/', '10.0.0.0/8/8', 'web/8', 'web:1', 'a b', 'web.*']) {
    assert.ok(!isHostEntry(entry), entry)
  }
})

test('a plan skips a node outside hosts with an event, once, and dials the others', () => {
  const nodes = [SELF, 'b@10.0.0.2', 'evil@203.0.113.9'].map((node): Member => ({ node, status: 'up' }))
  const ask = (at: number): Record<string, PlanTopology> => {
    const observations = [{ ...answer(nodes), at }]
    return { web: { sources: ['s'], intervalMs: 5_000, policy: defaultPolicy, hosts: ['10.0.0.0/8'], observations } }
  }
  const first = plan(undefined, { self: SELF, now: 1_000, links: [], topologies: ask(1_000) })
  assert.deepEqual(
    first.connect.map(({ node }) => node),
    ['b@10.0.0.2'],
  )
  const skipped = first.events.filter(({ type }) => type === 'members_skipped')
  assert.equal(skipped.length, 1)
  assert.match(skipped[0]?.message ?? '', /\b1\b.*evil@203\.0\.113\.9 \(outside hosts\)/)
  const second = plan(first.state, { self: SELF, now: 6_000, links: ['b@10.0.0.2'], topologies: ask(6_000) })
  assert.ok(!second.events.some(({ type }) => type === 'members_skipped'))
})

test('a node that hosts rejects now is not dialled, even if an old state has it and every source fails', () => {
  const nodes = [SELF, 'b@10.0.0.2', 'c@10.0.0.3', 'evil@203.0.113.9'].map((node): Member => ({ node, status: 'up' }))
  // The name of this node is inside, and the address that would be dialled is not.
  nodes.push({ node: 'd@10.0.0.4', status: 'up', address: { host: '203.0.113.4', port: 9_100 } })
  const topology = { sources: ['s'], intervalMs: 5_000, policy: defaultPolicy }
  const before = { web: { ...topology, observations: [answer(nodes)] } }
  const learned = plan(undefined, { self: SELF, now: 1_000, links: [], topologies: before })
  assert.equal(learned.connect.length, 4)
  const failure = { source: 's', outcome: 'failed', error: { code: 'timeout', message: 'no answer' } } as const
  const now = 60_000
  const narrowed = { web: { ...topology, hosts: ['10.0.0.0/8'], observations: [{ ...failure, at: now }] } }
  const input = { self: SELF, now, links: ['c@10.0.0.3'], topologies: narrowed }
  const made = plan(learned.state, input)
  assert.deepEqual(
    [...made.connect, ...made.hold].map(({ node }) => node),
    ['b@10.0.0.2'],
  )
  const forgotten = made.events.filter(({ type }) => type === 'member_forgotten')
  assert.deepEqual(forgotten.map(({ node }) => String(node)).toSorted(), ['d@10.0.0.4', 'evil@203.0.113.9'])
  for (const { message } of forgotten) assert.match(message, /outside hosts/)
  assert.ok(!JSON.stringify(made.state).includes('203.0.113'))
})

test('names narrows who is dialled to what the distribution can take', () => {
  const nodes = ['b@10.0.0.2', 'vpn@10.0.0.6:51820', 'edge~1@h', 'b#{1+1}@h']
  const dialled = (names: Dialable['names']) => nodes.filter((node) => isDialable(node, { names }))
  assert.deepEqual(dialled(undefined), nodes)
  assert.deepEqual(dialled('shell-safe'), nodes.slice(0, 3))
  assert.deepEqual(dialled('erlang'), nodes.slice(0, 1))
})

test('a name that Erlang cannot take is forgotten from an old state, with the reason, and nobody waits for it', () => {
  const odd = `b@${'a-long-label.'.repeat(12)}internal:4000`
  const members = [SELF, odd].map((node): Member => ({ node, status: 'up' }))
  const inputAt = (now: number, names?: Dialable['names']) => {
    const observations = [{ ...answer(members), at: now }]
    const web = { sources: ['s'], intervalMs: 5_000, policy: defaultPolicy, names, observations }
    return { self: SELF, now, links: [], topologies: { web } }
  }
  const learned = plan(undefined, inputAt(1_000))
  assert.equal(learned.connect[0]?.node, odd)
  const made = plan(learned.state, inputAt(60_000, 'erlang'))
  assert.deepEqual([made.connect, made.hold, made.topologies.web?.formed], [[], [], true])
  assert.ok(!JSON.stringify(made.state).includes(odd))
  const skipped = made.events.find(({ type }) => type === 'members_skipped')
  assert.ok(skipped?.message.includes(`${odd} (not an Erlang node name`), skipped?.message)
})

test('an address is checked although the name of its node is known to be inside hosts', () => {
  const rules = { hosts: ['10.0.0.0/8'], inside: new Set(['b@10.0.0.2']) }
  assert.equal(isDialable('b@10.0.0.2', rules, { host: '203.0.113.9', port: 4370 }), false)
})
