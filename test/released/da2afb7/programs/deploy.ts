import assert from 'node:assert/strict'
import { RollcallError } from 'rollcall/core'
import {
  checkWorker,
  type DeployedSource,
  type Deployment,
  OWN_TABLE,
  readDeployment,
  readScheduled,
  type WorkerSettings,
} from 'rollcall/deploy'

// What the directories of `rollcall init worker` and `rollcall init lambda` check before a deployment.
const origin = { file: 'rollcall.yaml', env: {} }
const configOf = (registry: object) =>
  JSON.stringify({ topologies: { web: { sources: [{ registry }] } }, auth: 'none' })

const worker: WorkerSettings = {
  vars: { ROLLCALL_CONFIG: configOf({ store: 'durable-object' }) },
  secrets: { required: [] },
  durable_objects: { bindings: [{ name: 'REGISTRY' }] },
}
checkWorker(worker, origin)
assert.throws(() => checkWorker({ ...worker, durable_objects: { bindings: [] } }, origin), RollcallError)

const served: Deployment = readDeployment(configOf({ store: 'dynamodb', table: OWN_TABLE }), origin)
assert.deepEqual([served.tables, served.isOpen, served.variables], [['${ROLLCALL_TABLE}'], true, []])

const controller = `
distribution:
  beam: { mode: controller, cookie: "\${RELEASE_COOKIE}" }
topologies:
  web:
    sources:
      - dns: { query: app.internal, basename: app, timeout: 2s }
`
const scheduled = readScheduled(controller, origin)
const [source]: readonly DeployedSource[] = scheduled.sources
assert.deepEqual([scheduled.variables, source?.kind, scheduled.longestAskMs], [['RELEASE_COOKIE'], 'dns', 2_000])
assert.equal(JSON.parse(scheduled.config).distribution.beam.cookie, '${RELEASE_COOKIE}')
