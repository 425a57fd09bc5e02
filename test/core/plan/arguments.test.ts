import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultPolicy, parseState, plan, up } from '../../../core/index.ts'

const lookup = { source: 'db', at: 1_000, outcome: 'complete', members: [up('app@one'), up('app@two')] }
const web = { sources: ['db'], intervalMs: 5_000, policy: defaultPolicy, observations: [lookup] }
const input = { self: 'app@one', now: 1_000, links: [], topologies: { web } }
const first = plan(undefined, input)

test('plan and parseState take null as no state', () => {
  assert.deepEqual(plan(null, input), first)
  assert.equal(parseState(null), undefined)
})

const withTopology = (fields) => ({ ...input, topologies: { web: { ...web, ...fields } } })
const withLookup = (fields) => withTopology({ observations: [{ ...lookup, ...fields }] })
const refused = plan(first.state, { ...input, outcomes: [{ node: 'app@two', ok: false }] })

for (const [argument, value, advice, given, state] of [
  ['second argument', 'nothing', 'state first', undefined, input],
  ['state', 'a map with version, self', 'last plan', input, { version: 1, self: input.self }],
  ['now', 'nothing', 'Date.now()', { ...input, now: undefined }],
  ['now', 'NaN', 'Date.now()', { ...input, now: Number.NaN }],
  ['now', 'a Date', 'Date.now()', { ...input, now: new Date(0) }],
  ['now', 'a function', 'Date.now()', { ...input, now: Date.now }],
  ['now', 'a bigint', 'Date.now()', { ...input, now: 1n }],
  ['links', 'a Promise', 'array', { ...input, links: Promise.resolve([]) }],
  ['outcomes', 'a map with ok', 'array', { ...input, outcomes: { ok: true } }],
  ['awake', 'a list of 1', 'Set', { ...input, awake: ['app@two'] }, refused.state],
  ['self', 'a symbol', 'name', { ...input, self: Symbol('app@one') }],
  ['topologies', 'nothing', 'by name', { ...input, topologies: undefined }],
  ['topologies.sources', 'a list of 1', 'by name', { ...input, topologies: web }],
  ['web.policy', 'nothing', 'defaultPolicy', withTopology({ policy: undefined })],
  ['web.mesh', '"partial"', 'degree', withTopology({ mesh: 'partial' })],
  ['web.mesh.to', '"app@*"', 'array', withTopology({ mesh: { to: 'app@*' } })],
  ['web.sources', 'nothing', 'array', withTopology({ sources: undefined })],
  ['web.hosts', '"two"', 'array', withTopology({ hosts: 'two' })],
  ['web.allow', '"app@*"', 'array', withTopology({ allow: 'app@*' })],
  ['web.observations', 'a map', 'array', withTopology({ observations: lookup })],
  ['web.observations', 'a list of 1', 'outcome', withTopology({ observations: [undefined] })],
  ['observations[0].members', 'a Set', 'up(', withLookup({ members: new Set(lookup.members) })],
  ['observations[0].error', 'nothing', 'code', withLookup({ outcome: 'failed' })],
] as const) {
  test(`plan says what to pass if it gets ${value} as ${argument}`, () => {
    assert.throws(
      () => plan(state, given),
      ({ code, message }) =>
        code === 'usage' && [`${argument} `, value, advice].every((fact) => message.includes(fact)),
    )
  })
}

test('plan accepts what works in spite of its type', () => {
  for (const fields of [{ links: new Set() }, { links: undefined }, { now: '1000' }, { topologies: [web] }])
    assert.deepEqual(plan(null, { ...input, ...fields }).connect, first.connect)
})

test('plan passes on an error that no argument explains, and does not blame a Set of links', () => {
  const failure = new Error('not about an argument')
  const member = {
    get node() {
      throw failure
    },
  }
  assert.throws(() => plan(null, { ...withLookup({ members: [member] }), links: new Set() }), failure)
})

test('plan discards what is not a state, and says what it got and what to pass', () => {
  for (const [state, expected] of [
    [JSON.stringify(first.state), /got "\{.*JSON\.parse/],
    [first, /got a map with connect.*last plan's state/],
  ]) {
    const { connect, events } = plan(state, input)
    assert.deepEqual(connect, first.connect)
    assert.match(events.find(({ type }) => type === 'state_discarded').message, expected)
  }
})

test('plan skips names in place of members, and says how to make a member', () => {
  const { events } = plan(null, withLookup({ members: ['app@two'] }))
  assert.match(events.find(({ type }) => type === 'members_skipped').message, /without a node.*up\(name\)/)
})
