// A user who has a controller's config tries the commands of a discovery function, which needs more.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parse } from 'yaml'
import { parseConfig } from '../../../core/config/config.ts'
import { lambdaFiles } from '../../../cli/init/lambda.ts'
import { openProject } from '../../../cli/init/project/project-files.ts'
import { workerFiles } from '../../../cli/init/worker.ts'
import { serve } from '../../../functions/node.ts'
import { ARCHIVE } from './projects.ts'
import { createFakeLog } from '../../support/fakes.ts'

const CONFIG = `distribution:
  beam: { mode: controller, cookie: "\${RELEASE_COOKIE}" }
topologies:
  web:
    sources:
      - dns: { query: app.internal }
`
const WITH_BASENAME = CONFIG.replace('{ query:', '{ basename: app, query:')
const WITH_BOTH = `${WITH_BASENAME}auth:\n  - { name: agents, sha256: ${'a1'.repeat(32)} }\n`
const origin = { file: 'rollcall.yaml', env: { RELEASE_COOKIE: 'a-cookie' } }

function init(filesOf, text: string) {
  const project = { ...origin, raw: parse(text), files: openProject(import.meta.dirname), flag: 'shop' }
  return filesOf(project, ARCHIVE)
}

function startServer(text: string) {
  return serve({ config: parseConfig(parse(text), origin), log: createFakeLog(), port: 0 })
}

describe("with a controller's config", () => {
  it('serve says in one line what to add, and then starts', async () => {
    await assert.rejects(startServer(WITH_BASENAME), { code: 'auth_not_configured', message: /^.*auth: local.*$/ })
    const message = /^.*source dns.*basename: app.*$/
    await assert.rejects(startServer(`${CONFIG}auth: local`), { code: 'config', message })
    // No request arrives, so the function makes no lookup.
    await (await startServer(WITH_BOTH)).close()
  })

  it('init worker says in one line all that is missing, and then writes the Worker', () => {
    assert.throws(() => init(workerFiles, CONFIG), { code: 'config', message: /^.*source dns.*basename: app.*$/ })
    assert.match(init(workerFiles, WITH_BASENAME).files['rollcall-worker/rollcall.yaml'], /app\.internal/)
  })

  it('init lambda writes a scheduled controller, and says in one line how to get a discovery function', () => {
    const isScheduled = ({ files }) => 'subnets' in JSON.parse(files['rollcall-lambda/cdk.json']).context
    const output = init(lambdaFiles, CONFIG)
    assert.equal(isScheduled(output), true)
    assert.match(output.notes.join('\n'), /^For a discovery function.*auth entry.*basename.*$/m)
    assert.equal(isScheduled(init(lambdaFiles, WITH_BOTH)), false)
  })
})
