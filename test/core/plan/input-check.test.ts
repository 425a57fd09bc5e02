import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { checkInput } from '../../../core/plan/input-check.ts'
import { defaultPolicy, parseConfig, parseState, plan, up } from '../../../core/index.ts'

const lookup = { source: 'db', at: 1_000, outcome: 'complete', members: [up('app@one'), up('app@two')] }
const web = { sources: ['db'], intervalMs: 5_000, policy: defaultPolicy, observations: [lookup] }
const input = { self: 'app@one', now: 1_000, links: [], topologies: { web } }
const first = plan(undefined, input)

const withTopology = (fields) => ({ ...input, topologies: { web: { ...web, ...fields } } })
const withPolicy = (fields) => withTopology({ policy: { ...defaultPolicy, ...fields } })
const withLookup = (fields) => withTopology({ observations: [{ ...lookup, ...fields }] })

function assertRefused(facts, given, state?) {
  assert.throws(
    () => plan(state, given),
    ({ code, message }) => code === 'usage' && facts.every((fact) => message.includes(fact)),
  )
}

describe('the input of plan', () => {
  for (const [key, advice, given] of [
    ['input.connected', 'links', { ...input, links: undefined, connected: [] }],
    ['input.hosts', 'into the topology,', { ...input, hosts: ['10.0.0.0/8'] }],
    ['web.disconnect', "topology's policy", withTopology({ disconnect: 'never' })],
    ['web.interval', 'intervalMs', withTopology({ interval: 5_000 })],
    ['web.policy.graceMs', 'grace,', withPolicy({ graceMs: 3_600_000 })],
    ['web.policy.hosts', 'into the topology,', withPolicy({ hosts: ['10.0.0.0/8'] })],
    ['web.mesh.degre', 'degree', withTopology({ mesh: { degre: 4 } })],
    ['web.mesh.degree', 'to', withTopology({ mesh: { to: ['app@*'], degree: 4 } })],
    ['observations[0].ttl', 'holdsMs', withLookup({ ttl: 60_000 })],
  ] as const) {
    it(`is refused with the unknown key ${key}`, () => assertRefused([`${key} `, advice], given))
  }

  for (const [argument, value, advice, given, state] of [
    ['second argument', 'nothing', 'state first', undefined, input],
    ['state', 'a map with version, self', 'last plan', input, { version: 1, self: input.self }],
    ['state', '"{', 'JSON.parse', input, JSON.stringify(first.state)],
    ['state', 'a map with connect', 'last plan', input, first],
    ['now', 'nothing', 'Date.now()', { ...input, now: undefined }],
    ['now', 'NaN', 'Date.now()', { ...input, now: Number.NaN }],
    ['now', '"1000"', 'Date.now()', { ...input, now: '1000' }],
    ['now', 'a Date', 'Date.now()', { ...input, now: new Date(0) }],
    ['now', 'a function', 'Date.now()', { ...input, now: Date.now }],
    ['now', 'a bigint', 'Date.now()', { ...input, now: 1n }],
    ['links', 'nothing', 'array', { ...input, links: undefined }],
    ['links', '"app@two"', 'array', { ...input, links: 'app@two' }],
    ['links', 'a list of 1', 'node names', { ...input, links: [up('app@two')] }],
    ['links', 'a Promise', 'array', { ...input, links: Promise.resolve([]) }],
    ['outcomes', 'a map with ok', 'array', { ...input, outcomes: { ok: true } }],
    ['outcomes', 'a list of 1', 'ok', { ...input, outcomes: [{ node: 'app@two', success: true }] }],
    ['awake', 'a list of 1', 'Set', { ...input, awake: ['app@two'] }],
    ['leaving', '"false"', 'true or false', { ...input, leaving: 'false' }],
    ['self', 'a symbol', 'name', { ...input, self: Symbol('app@one') }],
    ['topologies', 'nothing', 'by name', { ...input, topologies: undefined }],
    ['topologies', 'a Map', 'by name', { ...input, topologies: new Map([['web', web]]) }],
    ['topologies.sources', 'a list of 1', 'by name', { ...input, topologies: web }],
    ['web.intervalMs', '"5s"', 'number of ms', withTopology({ intervalMs: '5s' })],
    ['web.policy', 'nothing', 'defaultPolicy', withTopology({ policy: undefined })],
    ['web.policy.disconnect', 'false', '"absent" or "never"', withPolicy({ disconnect: false })],
    ['web.groupBy', 'true', '"basename"', withTopology({ groupBy: true })],
    ['web.names', '"beam"', '"erlang"', withTopology({ names: 'beam' })],
    ['web.mesh', '"partial"', 'degree', withTopology({ mesh: 'partial' })],
    ['web.mesh.to', '"app@*"', 'array', withTopology({ mesh: { to: 'app@*' } })],
    ['web.sources', 'nothing', 'array', withTopology({ sources: undefined })],
    ['web.hosts', '"two"', 'array', withTopology({ hosts: 'two' })],
    ['web.allow', '"app@*"', 'array', withTopology({ allow: 'app@*' })],
    ['web.observations', 'a map', 'array', withTopology({ observations: lookup })],
    ['web.observations', 'a list of 1', 'outcome', withTopology({ observations: [undefined] })],
    ['observations[0].outcome', '"ok"', '"complete"', withLookup({ outcome: 'ok' })],
    ['observations[0].at', 'a Date', 'Date.now()', withLookup({ at: new Date(0) })],
    ['observations[0].members', 'a Set', 'up(', withLookup({ members: new Set(lookup.members) })],
    ['observations[0].error', 'nothing', 'code', withLookup({ outcome: 'failed' })],
  ] as const) {
    it(`is refused with ${value} as ${argument}`, () => assertRefused([`${argument} `, value, advice], given, state))
  }

  it('is refused if any field of a policy is invalid, or a required one is missing', () => {
    for (const field of [...Object.keys(defaultPolicy), 'minPeers']) {
      for (const value of ['30s', '30000', null, Number.NaN, ...(field === 'minPeers' ? [] : [undefined])]) {
        assertRefused([`web.policy.${field} `], withPolicy({ [field]: value }))
      }
    }
  })

  it('may have a Set of links, an endless duration, and a topology from parseConfig', () => {
    const { topologies } = parseConfig({ topologies: { web: { alert: true, sources: ['none'] } } })
    const inputs = [
      { ...input, links: new Set() },
      withPolicy({ stale: Infinity, minPeers: undefined }),
      withTopology({ ...topologies.web, sources: ['db'] }),
    ]
    for (const given of inputs) assert.deepEqual(plan(null, given).connect, first.connect)
  })

  it('is checked without reading a member, or more than the first link and outcome', () => {
    const guarded = (...entries) => Object.defineProperty(entries, entries.length, { get: assert.fail })
    const outcomes = guarded({ node: 'app@two', ok: true })
    checkInput(null, { ...withLookup({ members: guarded() }), links: guarded('app@two'), outcomes })
  })

  it('may have null as no state', () => {
    assert.deepEqual(plan(null, input), first)
    assert.equal(parseState(null), undefined)
  })

  it('loses names in place of members, with an event that says how to make a member', () => {
    const { events } = plan(null, withLookup({ members: ['app@two'] }))
    assert.match(events.find(({ type }) => type === 'members_skipped').message, /without a node.*up\(name\)/)
  })
})
