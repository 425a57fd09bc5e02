import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { parseYaml } from '../../agent/config/yaml.ts'
import { openSource } from '../../agent/plugins/open.ts'
import { parseConfig } from '../../core/config/config.ts'
import { temporaryDirectory } from '../support/cli-process.ts'
import { exampleEnv as env } from '../support/documents.ts'
import { createFakeLog } from '../support/fakes.ts'
import { serveLoopback } from '../support/loopback.ts'
import { readPluginGuide } from '../support/plugin-guide.ts'

const { signal } = new AbortController()
const up = (ip: string) => ({ node: `app@${ip}`, status: 'up' })
const configOf = (source: object) => ({ topologies: { web: { sources: [source] } } })

/** Opens the first source of a config that stands beside the files of the guide. */
async function open(t: TestContext, raw: unknown) {
  const directory = await temporaryDirectory(await readPluginGuide())
  t.after(() => directory.remove())
  const { web } = parseConfig(raw, { file: join(directory.path, 'rollcall.yaml'), env }).topologies
  return await openSource(web?.sources[0] ?? assert.fail(), {
    topology: 'web',
    intervalMs: 5_000,
    log: createFakeLog(),
  })
}

test('the smallest plugin of docs/guides/plugins.md lists the hosts of its config', async (t) => {
  const guide = await readPluginGuide()
  const { outcome, members } = await (await open(t, parseYaml(guide.fileConfig, 'rollcall.yaml'))).look(signal)
  assert.deepEqual([outcome, members], ['complete', [up('10.0.0.5'), up('10.0.0.6')]])
})

test('the polling plugin of docs/guides/plugins.md lists its inventory, fails with the status, and requires its option', async (t) => {
  let status = 200
  const hosts = [{ ip: '10.0.0.5' }, { ip: '10.0.0.6', draining: true }]
  const { url } = await serveLoopback(t, (_request, response) => {
    response.writeHead(status).end(JSON.stringify(hosts))
  })
  const { look } = await open(t, configOf({ './inventory.ts': { url } }))
  assert.deepEqual((await look(signal)).members, [up('10.0.0.5'), { ...up('10.0.0.6'), status: 'leaving' }])
  status = 500
  const failed = await look(signal)
  assert.equal(failed.outcome === 'failed' && failed.error.code, 'http_500')
  await assert.rejects(open(t, configOf({ './inventory.ts': {} })), { code: 'config', message: /url is required/ })
})
