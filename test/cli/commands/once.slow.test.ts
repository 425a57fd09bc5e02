import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it, type TestContext } from 'node:test'
import { parseConfig } from '../../../core/config/config.ts'
import { serve } from '../../../functions/node.ts'
import { runCli } from '../../support/cli-process.ts'
import { createMemoryLog } from '../../support/scripted.ts'
import { HANG_MS } from '../../support/until.ts'
import { directoryWith, IDLE } from '../set-up.ts'

const [SELF, PEER] = ['app@127.0.0.1', 'app@127.0.0.2']
const TOKEN = 'the-token-of-this-test-0123456789'
const distribution = { exec: { ...IDLE.exec, list: ['echo', PEER] } }

/** Returns a function that runs the job of a connected node, whose discovery function lists `nodes`. */
async function createJob(t: TestContext, nodes: string[], policy = {}) {
  const auth = [{ name: 'nodes', sha256: createHash('sha256').update(TOKEN).digest('hex') }]
  const topologies = { web: { sources: [{ static: { nodes } }] } }
  const { url, close } = await serve({ config: parseConfig({ auth, topologies }), log: createMemoryLog(), port: 0 })
  t.after(close)
  const sources = [{ function: { url, token: '${TOKEN}', timeout: `${HANG_MS}ms` } }]
  const config = { node: SELF, distribution, topologies: { web: { interval: '1m', sources, policy } } }
  const cwd = await directoryWith(t, { 'rollcall.json': config })
  return (level: string, token = TOKEN) =>
    runCli(['--log-level', level, 'once', '--state', 'state.json'], { cwd, env: { TOKEN: token } })
}

describe('the exit code of once', { timeout: 300_000 }, () => {
  it('is 1 while the token is refused, at every log level', async (t) => {
    const run = await createJob(t, [SELF, PEER])
    assert.equal((await run('error')).code, 0)
    for (const level of ['debug', 'error', 'silent']) {
      const { code, stderr } = await run(level, 'a-revoked-token-0123456789')
      assert.equal(code, 1, level)
      assert.match(stderr, /failed with an error \(unauthenticated\)/)
    }
    assert.partialDeepStrictEqual(await run('error'), { code: 0, stderr: '' })
  })

  it('is 1 from the second list without a node on, unless minPeers is 0', async (t) => {
    for (const [policy, codes] of [
      [{}, [0, 1]],
      [{ minPeers: 0 }, [0, 0]],
    ]) {
      const run = await createJob(t, [], policy)
      assert.deepEqual([(await run('error')).code, (await run('error')).code], codes)
    }
  })

  it("is 1 if a plugin's cleanup fails after the round", async (t) => {
    const plugin = `export default { look(_options, { log }) {
      process.once('beforeExit', () => log.error({}, 'cleanup failed'))
      return ${JSON.stringify([SELF, PEER])}
    } }`
    const config = { node: SELF, distribution, topologies: { web: { sources: [{ './hosts.mjs': {} }] } } }
    const cwd = await directoryWith(t, { 'hosts.mjs': plugin, 'rollcall.json': config })
    const { code, stderr } = await runCli(['once'], { cwd })
    assert.match(stderr, /cleanup failed/)
    assert.equal(code, 1)
  })
})
