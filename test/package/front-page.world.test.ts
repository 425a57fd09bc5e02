// Runs the README's blocks for the three uses as they stand, in a fresh clone on the oldest Node.js.
import assert from 'node:assert/strict'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { parse } from 'smol-toml'
import { PRIVATE_HOSTS } from '../../core/model/allowlist.ts'
import { startEpmd } from '../peers/erlang/erlang.ts'
import { blocks, readDocument, sectionOf } from '../support/documents.ts'
import { freePort } from '../support/free-ports.ts'
import { missingPrograms } from '../support/programs.ts'
import { itInFullRun } from '../support/suites.ts'
import { copyClone } from './clone.ts'
import { oldestNode } from './nodes.ts'
import { start } from './terminal.ts'

// These keep wrangler off the network.
const OFFLINE = { CLOUDFLARE_CF_FETCH_ENABLED: 'false', WRANGLER_SEND_METRICS: 'false', WRANGLER_HIDE_BANNER: 'true' }
// Long enough for an install with an empty cache.
const TIMEOUT_MS = 600_000
const MEMBERS = '/v1/topologies/web/members'

const [startFunction, callFunction, runCron, runCore] = blocks(
  sectionOf(await readDocument('README.md'), 'Three uses'),
  'sh',
)
const { bin, missing } = oldestNode()

describe('the README, in a fresh clone', { skip: missing || missingPrograms('curl', 'erl', 'epmd') }, () => {
  let cwd = ''
  before(async () => {
    cwd = await mkdtemp(join(tmpdir(), 'rollcall front page '))
    await copyClone(cwd)
  })
  after(() => rm(cwd, { recursive: true, force: true }))

  function type(t: TestContext, script: string, variables = {}) {
    const env = { ...OFFLINE, npm_config_prefer_offline: 'true', ...variables }
    return start(t, ['sh', '-ec', script], { cwd, env, bin, timeoutMs: TIMEOUT_MS })
  }

  async function outputOf(t: TestContext, script: string): Promise<string> {
    const { ended, output } = type(t, script)
    assert.deepEqual(await ended, [0, null], output())
    return output()
  }

  /** If its usual port is taken, wrangler takes another. */
  async function startWorker(t: TestContext, script = 'npm run wrangler dev') {
    const { says, output } = type(t, script)
    const ready = /Ready on (http:\/\/localhost:\d+)/
    await says(ready)
    return { url: ready.exec(output())[1], output }
  }

  it('runs the function in workerd, where only the printed token registers, lists and deregisters a node', async (t) => {
    const { url, output } = await startWorker(t, startFunction)
    const [exported, token] = /export ROLLCALL_TOKEN=(\S+)/.exec(output())
    const printed = await outputOf(t, `${exported}\n${callFunction.replace('http://localhost:8787', url)}`)
    assert.match(printed, /"members":\[\{"node":"app@10\.0\.0\.5","status":"up"/)
    const listed = await fetch(url + MEMBERS, { headers: { authorization: `Bearer ${token}` } })
    assert.partialDeepStrictEqual((await listed.json()).members, [{ node: 'app@10.0.0.5', status: 'leaving' }])
    assert.equal((await fetch(url + MEMBERS)).status, 401)
    assert.ok(!(await readFile(join(cwd, '.dev.vars'), 'utf8')).includes(token))
  })

  itInFullRun('connects three nodes with cron jobs, and stops all at Ctrl-C', async (t) => {
    const epmd = await startEpmd()
    t.after(() => epmd.stop())
    const { hasPeers, interrupt, output } = type(t, runCron, { ERL_EPMD_PORT: epmd.port, PORT: await freePort() })
    const nodes = ['one', 'three', 'two'].map((name) => `${name}@127.0.0.1`)
    const othersOf = (node) => nodes.filter((other) => other !== node)
    for (const node of nodes) await hasPeers(node, othersOf(node))
    await interrupt()
    assert.doesNotMatch(output(), /error/i)
  })

  it('makes a plan with the core', async (t) => {
    assert.match(await outputOf(t, runCore), /\[ \{ node: 'app@two', attempt: 1, reason: 'new' \} \]\n$/)
  })

  describe("the clone's Worker", () => {
    it('dials only the private hosts that init allows', async () => {
      const { vars } = parse(await readFile(join(cwd, 'wrangler.toml'), 'utf8'))
      assert.deepEqual(JSON.parse(vars.ROLLCALL_CONFIG).topologies.web.hosts, PRIVATE_HOSTS)
    })

    itInFullRun(
      'gets a new token without losing the other secrets, and is built by the command that deploys it',
      async (t) => {
        await writeFile(join(cwd, '.dev.vars'), '\uFEFFROLLCALL_TOKEN_SHA256 = old\r\nOTHER=kept\r\n')
        const [block] = blocks(sectionOf(await readDocument('infra/README.md'), 'Worker from a clone'), 'sh')
        const offline = block.replaceAll(/^(.* login|curl .*)$/gm, '').replace(' deploy ', ' deploy --dry-run ')
        const printed = await outputOf(t, offline)
        assert.match(printed, /replaces the previous token[^]*env\.ROLLCALL_TOKEN_SHA256/)
        assert.match(
          await readFile(join(cwd, '.dev.vars'), 'utf8'),
          /^OTHER=kept\nROLLCALL_TOKEN_SHA256=[\da-f]{64}\n$/,
        )
      },
    )

    it('refuses every caller without its secret, and says how to set it', async (t) => {
      await rm(join(cwd, '.dev.vars'))
      const { url } = await startWorker(t)
      for (const path of ['/', MEMBERS]) {
        const response = await fetch(url + path, { headers: { authorization: 'Bearer any' } })
        const { code, detail } = await response.json()
        assert.deepEqual([response.status, code], [503, 'auth_not_configured'])
        assert.match(detail, /ROLLCALL_TOKEN_SHA256.*npm run worker-token/)
      }
    })
  })
})
