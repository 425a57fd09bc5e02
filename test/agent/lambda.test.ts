import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { createHandler } from '../../agent/lambda.ts'
import { parseScheduledConfig } from '../../agent/config/scheduled.ts'
import { directoryWith } from '../cli/set-up.ts'
import { serveLoopback } from '../support/loopback.ts'

function configOf(source: object, mode = 'controller') {
  return {
    distribution: { beam: { mode, cookie: 'c' } },
    topologies: { web: { sources: [source] } },
    log: { level: 'silent' },
  }
}

describe('the handler of a controller on Lambda', () => {
  const STATIC = { static: { nodes: [] } }
  const handlerOf = (config: object) => createHandler({ ROLLCALL_CONFIG: JSON.stringify(config) })

  it('does not start without the config of a controller', async () => {
    await assert.rejects(createHandler({}), {
      code: 'config',
      message: /ROLLCALL_CONFIG.*(no such variable|not set)/,
    })
    await assert.rejects(handlerOf(configOf(STATIC, 'sidecar')), {
      code: 'config',
      message: /mode: controller/,
    })
  })

  it('has the same name on every host, unless the config has one', () => {
    const nameOf = (node?: string) => parseScheduledConfig({ ...configOf(STATIC), node }, { file: 'f', env: {} }).node
    assert.deepEqual([nameOf(), nameOf('rollcall@two')], ['rollcall@lambda', 'rollcall@two'])
  })

  it('fails with the cause if its source does', async (t) => {
    const { url } = await serveLoopback(t, (_request, response) => void response.writeHead(500).end())
    const handler = await handlerOf(configOf({ function: { url } }))
    await assert.rejects(handler(), { code: 'not_formed', message: /500/ })
  })

  it('fails if its sources list nobody, unless the app may have no nodes', async () => {
    const config = configOf(STATIC)
    await assert.rejects((await handlerOf(config))(), { code: 'not_formed' })
    const web = { sources: [STATIC], policy: { minPeers: 0 } }
    await (await handlerOf({ ...config, topologies: { web } }))()
  })

  it('fails for an error that its log level hides', async (t) => {
    const plugin = `export default { look: (_options, { log }) => (log.error({ code: 'quota' }, 'over quota'), []) }`
    const file = join(await directoryWith(t, { 'hosts.mjs': plugin }), 'hosts.mjs')
    const web = { sources: [{ [file]: {} }], policy: { minPeers: 0 } }
    const handler = await handlerOf({ ...configOf(STATIC), topologies: { web } })
    await assert.rejects(handler(), { code: 'not_formed', message: /failed with an error \(quota\)/ })
  })

  it('fails before Lambda would end it, if its source hangs', { timeout: 20_000 }, async (t) => {
    const { url } = await serveLoopback(t, () => undefined)
    const handler = await handlerOf(configOf({ function: { url, timeout: '30s' } }))
    await assert.rejects(handler({}, { getRemainingTimeInMillis: () => 250 }), { code: 'not_formed' })
  })
})
