// Cron, systemd and an operator's shell each have other variables, so they may not agree about the cookie.
import assert from 'node:assert/strict'
import { after, before, describe, test, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { runCli, startCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { serveLoopback } from '../../../support/loopback.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'
import { startEpmd, startErl } from '../erlang.ts'

const COOKIE = 'the-cookie-of-the-nodes'
const WRONG = 'GENERATEDBYERLEARLIER'
const NODES = ['app1@127.0.0.1', 'app2@127.0.0.1']
const STATIC = { static: { nodes: NODES } }

describe('the cookie of the commands', { skip: missingPrograms('erl'), timeout: 600_000 }, () => {
  let epmd
  let nodes
  before(async () => {
    epmd = await startEpmd()
    nodes = await Promise.all(NODES.map((name) => startErl({ name, cookie: COOKIE, epmdPort: epmd.port })))
  })
  after(async () => {
    await Promise.all(nodes.map((node) => node.kill()))
    await epmd.stop()
  })

  /** A home directory with a config, in which `erl` has once generated a cookie. */
  async function homeWith(t: TestContext, { beam = {}, sources = [STATIC], ...rest }): Promise<string> {
    const cookie = 'cookieFile' in beam ? {} : { cookie: '${RELEASE_COOKIE}' }
    const distribution = { beam: { mode: 'controller', epmd: { port: epmd.port }, ...cookie, ...beam } }
    const config = JSON.stringify({ distribution, topologies: { web: { sources } }, ...rest })
    const directory = await temporaryDirectory({ 'rollcall.json': config, '.erlang.cookie': WRONG, cookie: WRONG })
    t.after(() => directory.remove())
    return directory.path
  }

  const FALLBACK = /cookie comes from \S+\.erlang\.cookie, because RELEASE_COOKIE is not set/
  const refusals = {
    'once, for a controller': ['once', {}, FALLBACK],
    'once, for a sidecar': ['once', { node: NODES[0], beam: { mode: 'sidecar' } }, FALLBACK],
    'doctor, for a controller': ['doctor', {}, FALLBACK],
    'doctor, for a sidecar': ['doctor', { node: NODES[0], beam: { mode: 'sidecar' } }, FALLBACK],
    'a variable': ['once', { beam: { cookie: '${OWN}' } }, /cookie comes from the environment variable OWN/],
    'a default': [
      'once',
      { beam: { cookie: `\${UNSET:-${WRONG}}` } },
      /from the default in rollcall\.json, because UNSET/,
    ],
    'a file': ['once', { beam: { cookieFile: './cookie' } }, /cookie comes from \.\/cookie/],
    'the config': ['once', { beam: { cookie: WRONG } }, /cookie comes from distribution\.beam\.cookie in the config/],
  }
  for (const [name, [command, config, origin]] of Object.entries(refusals)) {
    test(`a refusal says where it came from: ${name}`, async (t) => {
      const options = { cwd: await homeWith(t, config), env: { OWN: WRONG } }
      const { code, stdout, stderr } = await runCli(['--log-level', 'error', command], options)
      assert.equal(code, 1)
      assert.match(stdout + stderr, origin)
      assert.ok(!(stdout + stderr).includes(WRONG))
    })
  }

  test('a controller that asks the nodes for their names says that too, and look and plan warn about a node once', async (t) => {
    const { url } = await serveLoopback(t, (_request, response) => void response.end('[{"ip":"127.0.0.1"}]'))
    const cwd = await homeWith(t, { sources: [{ http: { url, host: '{ip}' } }] })
    assert.match((await runCli(['--log-level', 'error', 'once'], { cwd })).stderr, FALLBACK)
    for (const [command, warning] of [
      ['look', /"app\*"/g],
      ['plan', /app1@\S+ has a different cookie/g],
    ]) {
      const { stdout, stderr } = await runCli([command], { cwd })
      assert.equal((stdout + stderr).match(warning)?.length, 1, stdout + stderr)
    }
  })

  test('is not needed to talk to a running agent, and neither is any other secret', async (t) => {
    const cwd = await homeWith(t, {
      node: NODES[0],
      beam: { mode: 'sidecar', cookie: '${SERVICE_COOKIE}' },
      sources: [{ exec: { command: ['sh', '-c', `echo ${NODES[0]}; echo ${NODES[1]}`, '${API_KEY}'] } }],
      agent: { token: '${AGENT_TOKEN}', state: 'state.json' },
    })
    const env = { SERVICE_COOKIE: COOKIE, API_KEY: 'the-key-of-the-api', AGENT_TOKEN: 'the-token-of-the-agent' }
    const agent = startCli(['agent'], { cwd, env })
    await agent.says(/web is formed/)
    for (const command of [['status'], ['status', '--mesh'], ['pause'], ['resume'], ['discover'], ['leave']]) {
      const { code, stderr } = await runCli(command, { cwd })
      assert.deepEqual([code, stderr], [0, ''], command.join(' '))
    }
    assert.equal(await nodes[0].evaluate('nodes()'), '[]')
    const events = startCli(['events'], { cwd })
    const heard = events.says(/paused/)
    // The command shows only the events after its start.
    await until('an event', async () => {
      for (const command of ['pause', 'resume']) await runCli([command], { cwd })
      return await Promise.race([heard.then(() => true), setImmediate(false)])
    })
  })
})
