import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readDeployment } from '../../../cli/deploy/index.ts'
import type { ProjectConfig } from '../../../cli/init/function-directory.ts'
import { lambdaFiles } from '../../../cli/init/lambda.ts'
import { openProject } from '../../../cli/init/project/project-files.ts'
import { serveFiles } from '../../../cli/init/serve.ts'
import { workerFiles } from '../../../cli/init/worker.ts'
import { ARCHIVE, NEW_CONFIG } from './projects.ts'

const PROJECT = {
  raw: NEW_CONFIG,
  file: 'rollcall.yaml',
  env: {},
  files: openProject(import.meta.dirname),
  flag: 'shop',
}

function alertsOf(project: Partial<ProjectConfig>): readonly string[] | undefined {
  const { files } = lambdaFiles({ ...PROJECT, ...project }, ARCHIVE)
  return readDeployment(files['rollcall-lambda/rollcall.yaml'], PROJECT).alerts
}

describe('the alert for a dead cluster, after init', { timeout: 60_000 }, () => {
  it('is on for each registry of a stack, unless the config turns it off', () => {
    assert.deepEqual(alertsOf({}), ['web'])
    const listed = { static: { nodes: ['a@h'] } }
    const topologies = {
      both: { sources: [listed, { registry: {} }] },
      off: { sources: [{ registry: {} }], alert: false },
      listed: { sources: [listed] },
    }
    assert.deepEqual(alertsOf({ raw: { topologies } }), ['both'])
  })

  it('needs no line in the config, and init says when to turn it off', () => {
    for (const generate of [lambdaFiles, serveFiles]) {
      const { served, notes } = generate(PROJECT, ARCHIVE)
      assert.doesNotMatch(JSON.stringify(served), /alert/)
      assert.match(notes.join('\n'), /topology web .*\n.*cron\.sh.*alert: false/)
    }
  })

  it("is off for a controller's config, unless that turns it on", () => {
    const sources = [{ registry: {} }]
    const raw = {
      auth: 'none',
      distribution: { beam: { mode: 'controller' } },
      topologies: { web: { sources }, on: { sources, alert: true } },
    }
    assert.deepEqual(alertsOf({ raw }), ['on'])
  })

  it('is a path without a query for an uptime monitor on a Worker', () => {
    assert.match(workerFiles(PROJECT, ARCHIVE).notes.join('\n'), /\/v1\/topologies\/web\/health: /)
  })
})
