import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { test } from 'node:test'
import { build } from 'esbuild'
import { parseConfig } from '../../core/config/config.ts'
import { serve } from '../../functions/node.ts'
import { createFakeLog } from '../support/fakes.ts'
import { serveLoopback } from '../support/loopback.ts'
import { missingPrograms } from '../support/programs.ts'
import { startBrowser } from '../support/browser.ts'

test('the client in Chromium calls the function from a listed origin, and from no other', {
  skip: missingPrograms('chromium'),
}, async (t) => {
  const { browser, close } = await startBrowser()
  t.after(close)
  const startSite = async () => (await serveLoopback(t, (_request, response) => void response.end('a page'))).url
  const [listed, other] = [await startSite(), await startSite()]
  const sha256 = createHash('sha256').update('of-the-page').digest('hex')
  const raw = {
    cors: [listed],
    auth: [{ name: 'page', sha256, verbs: ['read', 'register'] }],
    topologies: { web: { sources: [{ registry: { store: 'memory' } }] } },
  }
  const served = await serve({ config: parseConfig(raw, { file: 'test', env: {} }), log: createFakeLog(), port: 0 })
  t.after(served.close)
  const entryPoints = [join(import.meta.dirname, '../../clients/typescript/index.ts')]
  const { outputFiles } = await build({ entryPoints, bundle: true, write: false, globalName: 'rollcall' })
  const page = await browser.newPage()

  async function callFrom(site: string): Promise<unknown> {
    await page.goto(site)
    return await page.evaluate(`(async () => {
      ${outputFiles[0]?.text}
      const client = rollcall.createClient({ url: '${served.url}', topology: 'web', token: 'of-the-page', retries: 0, timeoutMs: 60000 })
      const { listing } = await client.register({ node: 'a@h', id: '1' }, { members: true })
      return [listing, await client.members()].map(({ members }) => members[0].node)
    })().catch(({ code }) => code)`)
  }
  assert.deepEqual(await callFrom(listed), ['a@h', 'a@h'])
  assert.equal(await callFrom(other), 'unreachable')
})
