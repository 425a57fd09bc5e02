import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { defaultPolicy, plan, up } from '../../../core/index.ts'

const [SELF, ...BLUE] = ['blue@h1', 'blue@h2', 'blue@h3', 'blue@h4']
const GREEN = ['green@h5', 'green@h6']
const ALL = [SELF, ...BLUE, ...GREEN]

/** Plans every 30 s, as blue@h1. Each call has the next response. */
function createPlanner(input = {}) {
  let state
  let now = 0
  return (listed: string[], { links = [], groupBy = 'basename', ...response } = {}) => {
    now += 30_000
    const observations = [{ source: 'db', at: now, outcome: 'complete', members: listed.map(up), ...response }]
    const web = {
      sources: ['db'],
      intervalMs: 30_000,
      policy: defaultPolicy,
      observations,
      ...(groupBy && { groupBy }),
    }
    const made = plan(state, { self: SELF, now, links, topologies: { web }, ...input })
    state = made.state
    return made
  }
}

const namesOf = (steps) => steps.map(({ node }) => node).sort()

describe('a plan with groupBy: basename', () => {
  it('dials only the nodes with the same basename, also from a stale response or an update', () => {
    assert.deepEqual(namesOf(createPlanner()(ALL).connect), BLUE)
    const failed = { outcome: 'failed', error: { code: 'timeout', message: 'late' } }
    assert.deepEqual(namesOf(createPlanner()(ALL, failed).connect), BLUE)
    const updates = ALL.map((node) => ({ at: 30_000, member: up(node) }))
    assert.deepEqual(namesOf(createPlanner()([], { updates }).connect), BLUE)
  })

  it('is formed for the first node of a build', () => {
    const { connect, topologies } = createPlanner()([SELF, ...GREEN])
    assert.deepEqual([connect, topologies.web.formed], [[], true])
  })

  it('disconnects nobody after it is switched on, and leaves the earlier state as it was', () => {
    const next = createPlanner()
    const links = [...BLUE, ...GREEN]
    const before = next(ALL, { links, groupBy: null }).state
    const stored = JSON.stringify(before)
    for (let round = 0; round < 30; round++) {
      const { disconnect, hold, leave } = next(ALL, { links })
      assert.deepEqual([disconnect, hold, leave], [[], [], false])
    }
    assert.equal(JSON.stringify(before), stored)
    assert.deepEqual(next(ALL, { links: BLUE }).connect, [])
  })

  it('still removes a delisted node of its own group', () => {
    const next = createPlanner()
    next(ALL, { links: BLUE })
    const plans = Array.from({ length: 10 }, () => next(ALL.toSpliced(1, 1), { links: BLUE }))
    assert.deepEqual(namesOf(plans.at(-1).disconnect), [BLUE[0]])
  })

  it('suspects a response that has the maximum number of members, counting all groups', () => {
    const next = createPlanner()
    next(ALL, { links: BLUE })
    const { topologies } = next(ALL.toSpliced(1, 1), { links: BLUE, most: ALL.length - 1 })
    assert.equal(topologies.web.sources.db.doubted, true)
  })

  it('has all groups for a controller', () => {
    assert.deepEqual(namesOf(createPlanner({ self: 'rollcall@h', isController: true })(ALL).connect), ALL)
  })
})
