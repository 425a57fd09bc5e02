import assert from 'node:assert/strict'
import { it } from 'node:test'
import { hash32 } from '../../../core/common/hash.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import { planWithPeers } from '../../../core/plan/plan.ts'
import { isFull } from '../../support/suites.ts'

const [SELF, ...PEERS] = ['a@h', 'b@h', 'c@h', 'd@h', 'e@h', 'f@h']
const INTERVAL_MS = 5_000
// Short delays, so that each situation can outlast them all.
const POLICY = { ...defaultPolicy, grace: 15_000, drain: 15_000, confirm: 50_000 }
const PLANS = 36

/** Random rules, and situations that follow each other. */
function historyOf(seed: number) {
  let draws = 0
  const pick = (...values) => values[hash32(`${seed} ${draws++}`) % values.length]
  const sources = pick(['one'], ['one', 'two'])
  const policy = { ...POLICY, reconnect: pick(true, true, false), disconnect: pick('absent', 'absent', 'never') }

  function responseOf(source: string) {
    const outcome = pick('complete', 'complete', 'complete', 'partial', 'failed')
    if (outcome === 'failed') return { source, outcome, error: { code: 'timeout', message: 'No response.' } }
    const all = [SELF, ...PEERS].map((node) => ({ node, status: pick(...Array(7).fill('up'), 'leaving', '', '') }))
    return { source, outcome, reason: 'random', members: all.filter(({ status }) => status) }
  }

  const situations = Array.from({ length: 4 }, () => ({
    responses: sources.map(responseOf),
    running: PEERS.filter(() => pick(true, true, true, false)),
    isReconnected: pick(true, false),
  }))
  return { web: { sources, policy, intervalMs: INTERVAL_MS, mesh: pick('full', 'full', { degree: 2 }) }, situations }
}

it('a plan is steady only if later ones decide the same, and every lasting situation becomes steady', () => {
  for (let seed = 0; seed < (isFull ? 3_000 : 20); seed++) {
    const { web, situations } = historyOf(seed)
    const caller = { self: SELF, now: 0, links: [], outcomes: [] }
    let state
    for (const { responses, running, isReconnected } of situations) {
      caller.links = caller.links.filter((node) => running.includes(node))
      let promised
      for (let count = 0; count < PLANS; count++) {
        caller.now += INTERVAL_MS
        const observations = responses.map((response) => ({ ...response, at: caller.now }))
        const { plan, peers, outlook } = planWithPeers(state, {
          ...caller,
          topologies: { web: { ...web, observations } },
        })
        const { steadyMs, redials } = outlook()
        const { disconnect, leave, topologies } = plan
        const decided = [disconnect, leave, topologies.web.formed, peers().toSorted(), redials.toSorted()]
        if (promised) assert.deepEqual(decided, promised, `seed ${seed}, at ${caller.now}`)
        state = plan.state
        caller.outcomes = plan.connect.map(({ node }) => ({ node, ok: running.includes(node) }))
        const added = caller.outcomes.flatMap(({ node, ok }) => (ok ? node : []))
        // A partial mesh closes a surplus connection again after each long delay, which only plans can time.
        const closed = disconnect.filter(({ reason }) => !isReconnected || reason === 'not_chosen')
        const isKept = (node) => (isReconnected || !leave) && closed.every((each) => each.node !== node)
        const hasChanged = added.length > 0 || !caller.links.every(isKept)
        caller.links = [...caller.links.filter(isKept), ...added]
        if (hasChanged) promised = undefined
        else if (steadyMs > 0) promised = decided
      }
      assert.ok(promised, `seed ${seed} is not steady at ${caller.now}`)
    }
  }
})

it('a plan is not steady while a source counts as flapping, even if no other delay runs', () => {
  const caller = { self: SELF, now: 0, links: PEERS, outcomes: [] }
  let state
  function planWith(nodes: string[], policy = POLICY) {
    caller.now += INTERVAL_MS
    const members = nodes.map((node) => ({ node, status: 'up' }))
    const observations = [{ source: 'one', at: caller.now, outcome: 'complete', members }]
    const web = { sources: ['one'], policy, intervalMs: INTERVAL_MS, observations }
    const { plan, outlook } = planWithPeers(state, { ...caller, topologies: { web } })
    state = plan.state
    return { isTrusted: plan.events.some(({ type }) => type === 'source_trusted'), isSteady: outlook().steadyMs > 0 }
  }

  // The suspicion starts under a longer `confirm`, so it outlasts every delay of the next policy.
  const earlier = { ...POLICY, confirm: 2 * POLICY.confirm }
  for (const nodes of [PEERS, PEERS.slice(2), PEERS]) planWith([SELF, ...nodes], earlier)
  for (let passed = 0; passed < POLICY.confirm; passed += INTERVAL_MS) planWith([SELF, ...PEERS], earlier)
  const plans = Array.from({ length: PLANS }, () => planWith([SELF, ...PEERS]))
  const trustedAt = plans.findIndex(({ isTrusted }) => isTrusted)
  assert.equal((trustedAt + 1) * INTERVAL_MS, earlier.confirm - POLICY.confirm)
  assert.equal(
    plans.findIndex(({ isSteady }) => isSteady),
    trustedAt,
  )
})
