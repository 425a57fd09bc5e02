import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { isNews } from '../../../agent/plugins/function/reporter.ts'
import { healthReportOf } from '../../../agent/state/health-report.ts'
import { NODE_ROLE } from '../../../agent/state/role.ts'
import { snapshotOf } from '../../../agent/state/snapshot.ts'
import { createState, factsOf } from '../../../agent/state/state.ts'
import { step } from '../../../agent/state/step.ts'
import { plan } from '../../../core/plan/plan.ts'
import { complete, configOf, reportOf } from '../../support/fakes.ts'

const SELF = 'blue@h1'
const NOW = 1_700_000_000_000

/** The report of an agent whose node has these connections. */
function reportWith(links: string[], { groupBy = 'basename', beam = {}, hasLookedUp = true, visible } = {}) {
  const { config: base } = configOf({ dns: {} })
  const config = { ...base, distribution: { beam }, topologies: { web: { ...base.topologies.web, groupBy } } }
  const state = createState(config)
  const context = { config, role: NODE_ROLE, now: NOW, random: () => 1, plan }

  function post(input): void {
    for (const { type, purpose } of step(state, input, context).effects) {
      if (type === 'continue') post({ type })
      if (type === 'list') post({ type: 'listed', purpose, result: { ...reportOf(links), visible } })
    }
  }

  post({ type: 'start', self: SELF })
  if (hasLookedUp) post({ type: 'observation', topology: 'web', observation: complete('dns', NOW, [SELF, ...links]) })
  post({ type: 'changed' })
  post({ type: 'timer' })
  return { version: '1', ...healthReportOf('web', { snapshot: snapshotOf(factsOf(state, context)), state, config }) }
}

describe("the other groups in an agent's report", () => {
  it('are those that the Erlang client reports', () => {
    const table = readFileSync(new URL('../../clients/erlang/other-groups.txt', import.meta.url), 'utf8')
    const rows = [...table.matchAll(/^([^#\s]+) +(\S+)$/gm)]
    const listOf = (cell: string) => (cell === '-' ? undefined : cell.split(','))
    assert.ok(rows.length > 0)
    for (const [row, nodes, groups] of rows) {
      assert.deepEqual(reportWith(listOf(nodes) ?? []).otherGroups, listOf(groups), row)
    }
  })

  it("lack a sidecar's hidden connections, such as a remote shell", () => {
    assert.deepEqual(reportWith(['green@h3', 'rem-4f2a-blue@h1'], { visible: ['green@h3'] }).otherGroups, ['green'])
  })

  it('are absent without groupBy', () => {
    assert.equal(reportWith(['green@h3'], { groupBy: null }).otherGroups, undefined)
  })

  it('are reported by a JavaScript node only if it is visible', () => {
    const groupsOf = (beam: object) => reportWith(['green@h3'], { beam: { mode: 'member', ...beam } }).otherGroups
    assert.deepEqual([groupsOf({}), groupsOf({ hidden: false })], [undefined, ['green']])
  })

  it("are in a cron job's first report, which precedes its lookup", () => {
    const { expected, otherGroups } = reportWith(['green@h3'], { hasLookedUp: false })
    assert.deepEqual([expected, otherGroups], [undefined, ['green']])
  })

  it('are worth a request when they change, and none while they stay', () => {
    const [apart, merged] = [reportWith([]), reportWith(['green@h3'])]
    const isNewsAfter = (report, next) => isNews(next, { report, since: NOW, at: NOW })
    assert.deepEqual(
      [isNewsAfter(apart, merged), isNewsAfter(merged, merged), isNewsAfter(merged, apart)],
      [true, false, true],
    )
  })
})
