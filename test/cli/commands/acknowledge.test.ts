import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import { getRequestListener } from '@hono/node-server'
import { acknowledge } from '../../../cli/commands/acknowledge.ts'
import { status } from '../../../cli/commands/status.ts'
import { setUp } from '../../functions/registry/registry-app.ts'
import { captureOutput } from '../../support/capture-output.ts'
import { setVariable } from '../../support/environment.ts'
import { serveLoopback } from '../../support/loopback.ts'
import { topologiesOf } from '../../support/scripted.ts'

const TOKENS = {
  'token-of-the-nodes': { verbs: ['read', 'register'], nodes: '*' },
  'token-of-b': { verbs: ['read', 'register'], nodes: 'b@*' },
  'token-of-a-reader': { verbs: ['read'], nodes: '*' },
}

/** Serves the topologies `web` and `jobs`. Those in `damaged` have lost `b@h` and `c@h`. */
async function serve(t, damaged: string[]) {
  const auth = Object.entries(TOKENS).map(([token, entry], index) => {
    const sha256 = createHash('sha256').update(token).digest('hex')
    return { name: `t${index}`, sha256, topologies: '*', ...entry }
  })
  const registry = { sources: [{ registry: {} }] }
  const { app, clock } = setUp({ topologies: topologiesOf({ web: registry, jobs: registry }), auth })
  const headers = { authorization: 'Bearer token-of-the-nodes' }
  const renewal = { method: 'PUT', headers, body: '{"id":"1","connectionless":true}' }
  for (let round = 0; round < 10; round++) {
    clock.pass(10_000)
    for (const topology of ['web', 'jobs']) {
      const nodes = round === 0 && damaged.includes(topology) ? ['a@h', 'b@h', 'c@h'] : ['a@h']
      for (const node of nodes) await app.request(`/v1/topologies/${topology}/members/${node}`, renewal)
    }
  }
  const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false })
  const { url } = await serveLoopback(t, (request, response) => void listener(request, response))
  setVariable(t, 'ROLLCALL_TOKEN', 'token-of-the-nodes')
  const run = async (options = { url }) => (await captureOutput(t, () => acknowledge(options))).join()
  const check = async () => (await captureOutput(t, () => status({ config: 'no such file', url }))).join()
  return { url, run, check }
}

describe('acknowledge', () => {
  it('ends the losses that status names, at the function in ROLLCALL_URL', async (t) => {
    const { url, run, check } = await serve(t, ['web'])
    setVariable(t, 'ROLLCALL_URL', url)
    assert.match(await check(), /^1,web: degraded\n.* b@h, c@h\. .* run rollcall acknowledge\./)
    assert.match(await run({}), /^0,Acknowledged in web at http:\S+\n {2}b@h\n {2}c@h\n/)
    assert.match(await check(), /^0,web: connected/)
    assert.match(await run({}), /^0,No lost node/)
  })

  it('ends the losses of only one topology', async (t) => {
    const { url, run, check } = await serve(t, ['web', 'jobs'])
    await assert.rejects(acknowledge({ url }), { code: 'usage', message: /web, jobs\. .*\/v1\/topologies\/web/ })
    await run({ url: `${url}/v1/topologies/jobs` })
    assert.match(await check(), /web: degraded.*jobs: connected/s)
  })

  it('needs a URL, and a token that could register the node', async (t) => {
    const { url, run, check } = await serve(t, ['web'])
    setVariable(t, 'ROLLCALL_URL', '')
    await assert.rejects(acknowledge({}), { code: 'usage', message: /--url/ })
    process.env.ROLLCALL_TOKEN = 'token-of-a-reader'
    await assert.rejects(acknowledge({ url }), { code: 'verb_forbidden', message: /ROLLCALL_TOKEN .* register scope/ })
    process.env.ROLLCALL_TOKEN = 'token-of-b'
    await run()
    assert.match(await check(), /without having left: c@h\./)
  })
})
