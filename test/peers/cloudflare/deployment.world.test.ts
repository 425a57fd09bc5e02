import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { readWorkerConfig } from '../../../cli/deploy/index.ts'
import { openProject } from '../../../cli/init/project/project-files.ts'
import { workerFiles } from '../../../cli/init/worker.ts'
import { ARCHIVE, NEW_CONFIG } from '../../cli/init/projects.ts'
import { directoryWith } from '../../cli/set-up.ts'
import { startWorkerd } from '../../lab/bench/workerd.ts'

// wrangler reads these variables when it is loaded. They keep the tests off the network.
Object.assign(process.env, { CLOUDFLARE_CF_FETCH_ENABLED: 'false', WRANGLER_SEND_METRICS: 'false' })
const { unstable_readConfig: readConfig } = await import('wrangler')

test('wrangler restarts the objects of a generated project at once, so that they accept its new tokens', async (t) => {
  const origin = { raw: NEW_CONFIG, file: 'rollcall.yaml', env: {}, files: openProject(import.meta.dirname) }
  const { files } = workerFiles({ ...origin, flag: 'rollcall' }, ARCHIVE)
  const directory = join(await directoryWith(t, files), 'rollcall-worker')
  const settings = readConfig({ config: join(directory, 'wrangler.toml') })
  assert.equal(settings.durable_objects.code_update_strategy?.mode, 'immediate')
  await readWorkerConfig(settings, { file: join(directory, 'rollcall.yaml'), env: {} }, assert.fail)
})

test('on workerd, a node registers, plans, polls and leaves although the object fails each request once', async (t) => {
  const config = { auth: 'none', topologies: { web: { sources: [{ registry: { store: 'durable-object' } }] } } }
  const worker = {
    name: 'rollcall',
    entry: join(import.meta.dirname, 'failing-object.ts'),
    bindings: [`(name = "ROLLCALL_CONFIG", text = ${JSON.stringify(JSON.stringify(config))})`],
    objectsIn: 'rollcall',
  }
  const place = { root: join(import.meta.dirname, '../../..'), directory: await directoryWith(t) }
  const workerd = await startWorkerd([worker], place)
  t.after(() => workerd.end())
  const send = (path, init) => fetch(`${workerd.urls.get('rollcall')}/v1/topologies/web/${path}`, init)

  const registered = await send('members/a@h', { method: 'PUT', body: '{"id":"1"}' })
  assert.equal(registered.status, 200)
  const plan = await send('plan', { method: 'POST', body: '{"self":"b@h","connected":[]}' })
  assert.match(await plan.text(), /a@h/)
  const poll = await send('members?wait=10ms', { headers: { 'if-none-match': '*' } })
  assert.equal(poll.status, 304)
  const left = await send('members/a@h?id=1', { method: 'DELETE' })
  assert.equal(left.status, 200)
})
