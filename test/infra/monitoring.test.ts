import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { promisify } from 'node:util'
import { parse, stringify } from 'yaml'
import { describeMetrics } from '../../agent/status/metrics.ts'
import { functionMetrics } from '../../functions/api/metrics.ts'
import { renderMetrics } from '../../runtime/exposition.ts'
import { createFakeView } from '../support/fakes.ts'
import { missingPrograms } from '../support/programs.ts'
import { directoryWith } from '../cli/set-up.ts'

const DIRECTORY = join(import.meta.dirname, '../../infra/monitoring')
const run = promisify(execFile)
const skip = missingPrograms('promtool')
const read = (file: string) => readFile(join(DIRECTORY, file), 'utf8')

describe('the alert rules and the dashboard', () => {
  test('use only metrics that an agent or a discovery function serves', async () => {
    const texts = await Promise.all(['rules.yaml', 'dashboard.json'].map(read))
    const used = new Set(texts.join('\n').match(/\brollcall_\w+/g))
    const served = describeMetrics(createFakeView()) + renderMetrics(functionMetrics({ requests: {}, topologies: [] }))
    assert.ok(used.size > 10, [...used].join())
    assert.deepEqual(
      [...used].filter((name) => !served.includes(`# TYPE ${name} `)),
      [],
    )
  })

  test('fire for every fault, and not for a healthy mesh', { skip }, async () => {
    await run('promtool', ['check', 'rules', 'rules.yaml'], { cwd: DIRECTORY })
    await run('promtool', ['test', 'rules', 'rules.test.yaml'], { cwd: DIRECTORY })
  })

  test("leave a cluster's size to the expression in the manual", { skip }, async (t) => {
    const [, expr] = /```promql\n([^`]+)```/.exec(await read('../../docs/guides/operations.md'))
    const cases = [
      { members: 3, connected: 1, fires: false },
      { members: 1, connected: 1, fires: true },
      { members: 3, connected: 0, fires: true },
    ]
    const tests = cases.map(({ members, connected, fires }) => ({
      input_series: [
        { series: 'rollcall_function_members{topology="web"}', values: String(members) },
        { series: 'rollcall_function_health{topology="web",status="connected"}', values: String(connected) },
      ],
      promql_expr_test: [{ expr: `count(${expr})`, exp_samples: fires ? [{ labels: '{}', value: 1 }] : [] }],
    }))
    const cwd = await directoryWith(t, { 'size.yaml': stringify({ tests }) })
    await run('promtool', ['test', 'rules', 'size.yaml'], { cwd })
  })

  test('have a description for each alert, to which the manual refers', async () => {
    const { groups } = parse(await read('rules.yaml'))
    for (const { alert, annotations } of groups.flatMap(({ rules }) => rules)) {
      assert.match(annotations.description, /\w\.$/, alert)
    }
  })

  test('have queries that Prometheus can read, and a line of text for each panel', { skip }, async (t) => {
    const { panels: all } = JSON.parse(await read('dashboard.json'))
    for (const { title, description } of all) assert.match(description, /^[A-Z0].*\.$/, title)
    const rules = all
      .flatMap(({ targets }) => targets)
      .map(({ expr }, index) => {
        return { record: `panel_${index}`, expr: expr.replaceAll('$__rate_interval', '1m') }
      })
    assert.ok(rules.length >= all.length)
    const cwd = await directoryWith(t, { 'panels.yaml': stringify({ groups: [{ name: 'panels', rules }] }) })
    await run('promtool', ['check', 'rules', 'panels.yaml'], { cwd })
  })
})
