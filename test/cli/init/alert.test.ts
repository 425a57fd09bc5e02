import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readDeployment } from '../../../cli/deploy/index.ts'
import type { ProjectConfig } from '../../../cli/init/function-directory.ts'
import { lambdaFiles } from '../../../cli/init/lambda.ts'
import { openProject } from '../../../cli/init/project/project-files.ts'
import { workerFiles } from '../../../cli/init/worker.ts'
import { directoryWith } from '../set-up.ts'
import { ARCHIVE, NEW_CONFIG } from './projects.ts'

const PROJECT = { raw: NEW_CONFIG, file: 'rollcall.yaml', env: {}, files: openProject(import.meta.dirname) }

function alertsOf(project: Partial<ProjectConfig>): readonly string[] | undefined {
  const { files } = lambdaFiles({ ...PROJECT, ...project }, ARCHIVE)
  return readDeployment(files['rollcall-lambda/rollcall.yaml'], PROJECT).alerts
}

describe('the alert for a dead cluster, after init', { timeout: 60_000 }, () => {
  it('is on for each registry of a new stack, unless the config turns it off', () => {
    assert.deepEqual(alertsOf({}), ['web'])
    const listed = { static: { nodes: ['a@h'] } }
    const topologies = {
      both: { sources: [listed, { registry: {} }] },
      off: { sources: [{ registry: {} }], alert: false },
      listed: { sources: [listed] },
    }
    assert.deepEqual(alertsOf({ raw: { topologies } }), ['both'])
  })

  it('stays off for a stack that is generated again', async (t) => {
    const old = { 'a.old/cdk.json': { context: { name: 'shop-rollcall' } }, 'a.old/rollcall.yaml': '' }
    const files = openProject(await directoryWith(t, old))
    const alerts = [undefined, 'shop', 'shop-staging'].map((flag) => alertsOf({ files, flag }))
    assert.deepEqual(alerts, [undefined, undefined, ['web']])
  })

  it('is a path for an uptime monitor on a Worker', () => {
    assert.match(workerFiles(PROJECT, ARCHIVE).notes.join('\n'), /\/v1\/topologies\/web\/health\?strict/)
  })
})
