import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { promisify } from 'node:util'
import { parse, stringify } from 'yaml'
import { describeMetrics } from '../../agent/status/metrics.ts'
import { functionMetrics } from '../../functions/routes/metrics.ts'
import { renderMetrics } from '../../runtime/exposition.ts'
import { temporaryDirectory } from '../support/cli-process.ts'
import { createFakeView } from '../support/fakes.ts'
import { missingPrograms } from '../support/programs.ts'

const DIRECTORY = join(import.meta.dirname, '../../infra/monitoring')
const run = promisify(execFile)
const skip = missingPrograms('promtool')

interface Panel {
  readonly title: string
  readonly description: string
  readonly targets: readonly { readonly expr: string }[]
}

async function panels(): Promise<readonly Panel[]> {
  return (JSON.parse(await readFile(join(DIRECTORY, 'dashboard.json'), 'utf8')) as { panels: Panel[] }).panels
}

describe('the alert rules and the dashboard', () => {
  test('use only metrics that an agent or a discovery function serves', async () => {
    const texts = await Promise.all(
      ['rules.yaml', 'dashboard.json'].map((file) => readFile(join(DIRECTORY, file), 'utf8')),
    )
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

  test('are in the monitoring reference, each with a next step', async () => {
    const guide = await readFile(join(DIRECTORY, '../../docs/reference/monitoring.md'), 'utf8')
    const { groups } = parse(await readFile(join(DIRECTORY, 'rules.yaml'), 'utf8')) as {
      groups: { rules: { alert: string }[] }[]
    }
    const alerts = groups.flatMap(({ rules }) => rules.map(({ alert }) => alert))
    assert.deepEqual(
      [...guide.matchAll(/^\| `(Rollcall\w+)` \|/gm)].map(([, alert = '']) => alert).toSorted(),
      alerts.toSorted(),
    )
  })

  test('have queries that Prometheus can read, and a line of text for each panel', { skip }, async (t) => {
    const all = await panels()
    for (const { title, description } of all) assert.match(description, /^[A-Z0].*\.$/, title)
    const rules = all
      .flatMap(({ targets }) => targets)
      .map(({ expr }, index) => {
        return { record: `panel_${index}`, expr: expr.replaceAll('$__rate_interval', '1m') }
      })
    assert.ok(rules.length >= all.length)
    const directory = await temporaryDirectory({})
    t.after(() => directory.remove())
    await writeFile(join(directory.path, 'panels.yaml'), stringify({ groups: [{ name: 'panels', rules }] }))
    await run('promtool', ['check', 'rules', join(directory.path, 'panels.yaml')])
  })
})
