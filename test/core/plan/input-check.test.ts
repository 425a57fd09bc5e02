import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { defaultPolicy, parseState, plan, up } from '../../../core/index.ts'

const NODES = Array.from({ length: 10 }, (_, index) => `app@10.0.0.${index + 1}`)
const [SELF, ...PEERS] = NODES
const OPTIONAL = new Set(['minPeers'])
const REMOVAL = new Set(['disconnect', 'grace', 'misses', 'budget', 'limit', 'confirm', 'stale', 'drain', 'maxMembers'])

/** Plans for ten minutes. After 30 s, the source lacks the nodes in `missing`, which are still connected. */
function run({ policy = defaultPolicy, missing = PEERS.slice(0, 1), settings = {}, input = {}, others = {} } = {}) {
  const plans = []
  for (let now = 0; now <= 600_000; now += 30_000) {
    const members = NODES.filter((node) => now === 0 || !missing.includes(node)).map(up)
    const observations = [{ source: 'db', at: now, outcome: 'complete', members }]
    const web = { sources: ['db'], intervalMs: 30_000, policy, observations, ...settings }
    plans.push(plan(plans.at(-1)?.state, { self: SELF, now, links: PEERS, topologies: { web, ...others }, ...input }))
  }
  const last = plans.at(-1)
  assert.ok(Number.isFinite(last.recheckAt) && parseState(JSON.parse(JSON.stringify(last.state))))
  return {
    removes: plans.some(({ disconnect, leave }) => disconnect.length > 0 || leave),
    messages: last.events.filter(({ type }) => type === 'input_invalid').map(({ message }) => message),
    last,
  }
}

describe('the input of plan', () => {
  it('causes no event if it is valid', () => {
    for (const change of [{}, { minPeers: 2, stale: Infinity }, { minPeers: undefined }]) {
      const { removes, messages } = run({ policy: { ...defaultPolicy, ...change }, input: { links: new Set(PEERS) } })
      assert.deepEqual([removes, messages], [true, []])
    }
  })

  for (const field of [...Object.keys(defaultPolicy), 'minPeers']) {
    const governsRemoval = REMOVAL.has(field)
    it(`is named if policy.${field} is invalid, and removals ${governsRemoval ? 'stop' : 'go on'}`, () => {
      for (const value of ['30s', '30000', null, Number.NaN, ...(OPTIONAL.has(field) ? [] : [undefined])]) {
        const { removes, messages } = run({ policy: Object.freeze({ ...defaultPolicy, [field]: value }) })
        assert.match(messages.join('\n'), new RegExp(`^topologies\\.web\\.policy\\.${field} is .*\\. Pass .*$`))
        assert.equal(removes, !governsRemoval, String(value))
      }
    })
  }

  it('says what to pass for disconnect: false, which also keeps this node', () => {
    const policy = { ...defaultPolicy, disconnect: false }
    assert.match(run({ policy }).messages[0], /disconnect is false\. Pass "absent" or "never"\. .* no node is disconn/)
    assert.deepEqual([run({ missing: [SELF] }).removes, run({ missing: [SELF], policy }).removes], [true, false])
  })

  it('gets the defaults for the fields that a policy lacks', () => {
    const observations = [{ source: 'db', at: 0, outcome: 'complete', members: NODES.map(up) }]
    const [partial, whole] = [{ grace: 30_000 }, { ...defaultPolicy, grace: 30_000 }].map((policy) => {
      const web = { sources: ['db'], intervalMs: 60_000, policy, observations }
      return plan(null, { self: SELF, now: 0, links: [], topologies: { web } })
    })
    assert.deepEqual({ ...partial, events: whole.events }, whole)
  })

  it('keeps the limit of removals if that is undefined', () => {
    assert.equal(run({ policy: { ...defaultPolicy, limit: undefined }, missing: PEERS.slice(0, 7) }).removes, false)
  })

  it('keeps a value that works by coercion', () => {
    assert.equal(run({ policy: { ...defaultPolicy, minPeers: '20' } }).last.topologies.web.formed, false)
  })

  it('stops the removals of every topology', () => {
    const other = { sources: [], intervalMs: 5_000, policy: { ...defaultPolicy, grace: '1m' }, observations: [] }
    const { removes, last } = run({ others: { other } })
    assert.deepEqual([removes, last.events[0].topology], [false, 'other'])
  })

  it('is named if it has connected in place of links, or an interval with a unit', () => {
    assert.match(run({ input: { links: undefined, connected: PEERS } }).messages[0], /Rename connected to links/)
    assert.match(run({ input: { links: PEERS.join() } }).messages[0], /^links is .* Pass an array/)
    assert.match(run({ settings: { intervalMs: '5s' } }).messages[0], /intervalMs is "5s"\. Pass a number of ms\.$/)
  })
})
