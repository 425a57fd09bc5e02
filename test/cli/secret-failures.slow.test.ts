// A marker in each secret option, each source failing in each way, and a search for the marker in what the hosts and `init` make of that.
// secrets.world.test.ts searches the output of the commands and of a running agent in the same way.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import * as fc from 'fast-check'
import { createAgent } from '../../agent/agent.ts'
import { createLog } from '../../agent/run/log.ts'
import { lambdaFiles } from '../../cli/init/lambda.ts'
import { openProject } from '../../cli/init/project/project-files.ts'
import { workerFiles } from '../../cli/init/worker.ts'
import { parseConfig } from '../../core/config/config.ts'
import { serve } from '../../functions/node.ts'
import { temporaryDirectory } from '../support/cli-process.ts'
import { serveLoopback } from '../support/loopback.ts'
import { FAILURES, serveDatabase, serveEcho } from '../support/repeating-servers.ts'
import { until } from '../support/until.ts'
import { configWithSecret, fill, requireHidden, secret, secretOptions } from './secret-config.ts'

const SEED = 20_261_228
const MARKER = 'Zq8hTn3WvLx5Rb7KdPm2'
const SELF = 'self@10.0.0.9'

function createTextLog() {
  const lines: string[] = []
  return { lines, log: createLog('debug', { write: (line) => lines.push(line) }) }
}

/** Runs an agent until each source has responded. Returns all that the agent reports, logs and stores. */
async function outputOfAgent(t: TestContext, sources: object[], files: Record<string, string> = {}): Promise<string> {
  const directory = await temporaryDirectory(files)
  t.after(() => directory.remove())
  const state = join(directory.path, 'state.json')
  const raw = { node: SELF, topologies: { web: { sources } }, agent: { state } }
  const config = parseConfig(raw, { file: join(directory.path, 'rollcall.yaml'), env: { DIRECTORY: directory.path } })
  const connected = new Set<string>()
  const distribution = {
    self: SELF,
    list: async () => [...connected],
    connect: async (node) => void connected.add(node),
    close: async () => {},
  }
  const { lines, log } = createTextLog()
  const agent = createAgent(config, { log, distribution })
  const events = Array.fromAsync(agent.events())
  await agent.start()
  await until('every source has responded', () => agent.hasRun)
  const reports = [await agent.discover(), agent.plan(), agent.missing()]
  await agent.stop()
  return [JSON.stringify([...reports, await events]), ...lines, await readFile(state, 'utf8')].join('\n')
}

/** Returns all that a discovery function with these sources serves and logs. */
async function outputOfFunction(sources: object[]): Promise<string> {
  // Without a source that responds, the function would serve no members document.
  const raw = { auth: 'none', topologies: { web: { sources: [...sources, { static: { nodes: [SELF] } }] } } }
  const { lines, log } = createTextLog()
  const server = await serve({ config: parseConfig(raw, { file: 'rollcall.yaml', env: {} }), port: 0, log })
  // The first response does not wait for a slow source.
  await until('every source has responded', async () => {
    const document = await (await fetch(`${server.url}/v1/topologies/web/members`)).json()
    lines.push(JSON.stringify(document))
    return document.sources.every(({ error }) => error?.code !== 'no_answer_yet')
  })
  const plan = { method: 'POST', body: JSON.stringify({ self: SELF, connected: [] }) }
  const requests = {
    '/v1/topologies/web/members': {},
    '/v1/topologies/web/plan': plan,
    '/': {},
    '/readyz': {},
    '/metrics': {},
  }
  for (const accept of ['application/json', 'text/plain']) {
    for (const [path, init] of Object.entries(requests)) {
      lines.push(await (await fetch(server.url + path, { ...init, headers: { accept } })).text())
    }
  }
  await server.close()
  return lines.join('\n')
}

describe('no host shows a part of a secret if its sources fail with', () => {
  for (const [index, failure] of Object.keys(FAILURES).entries()) {
    it(failure, async (t) => {
      const texts = await fc.sample(secret, { numRuns: secretOptions.length, seed: SEED + index })
      const { agent, served, secrets } = await fill(texts, await serveEcho(t, failure), await serveDatabase(t))
      // Gossip has no server that could repeat its secret.
      const sources = agent.topologies.web.sources.filter((source) => !('gossip' in source))
      const outputs = {
        agent: await outputOfAgent(t, sources),
        function: await outputOfFunction(served.topologies.web.sources),
      }
      for (const [host, output] of Object.entries(outputs)) {
        assert.match(output, /wrong password \*\*\*/)
        requireHidden(output, secrets, `the ${host}`)
      }
    })
  }
})

describe('a token that is not in the config is hidden too', () => {
  it('if an API has issued it', async (t) => {
    const issuer = await serveLoopback(t, (_request, response) =>
      response.end(JSON.stringify({ access_token: MARKER })),
    )
    const url = await serveEcho(t, 'HTTP 200 with an error document')
    const sources = [{ http: { url, token: { url: issuer.url }, items: 'items', node: '{name}' } }]
    for (const output of [await outputOfAgent(t, sources), await outputOfFunction(sources)]) {
      assert.match(output, /invalid key Bearer \*\*\*/)
      requireHidden(output, [MARKER], 'a host')
    }
  })

  it('if it comes from a file', async (t) => {
    const url = await serveEcho(t, 'HTTP 200 with an error document')
    const source = { kubernetes: { server: url, namespace: 'web', service: 'web', tokenFile: '${DIRECTORY}/token' } }
    const output = await outputOfAgent(t, [source], { token: MARKER })
    assert.match(output, /invalid key Bearer \*\*\*/)
    requireHidden(output, [MARKER], 'the agent')
  })
})

describe('the secret options of a plugin are hidden', () => {
  const lookups = {
    'in an error': 'throw new Error(text, { cause: new Error(text) })',
    'in a thrown string': 'throw text',
    'in an invalid result': 'return text',
    'in an invalid entry': "return ['app@10.0.0.1', text]",
    'in the reason of a result': "return { source, at: now(), outcome: 'partial', members: [], reason: text }",
    'in its log': "log.warn({ type: 'registration_failed', options, err: new Error(text) }, text); return []",
  }
  for (const [name, code] of Object.entries(lookups)) {
    it(name, async (t) => {
      const plugin = `export default { look(options, { source, now, log }) {
        const text = \`bad \${options.apiKey} \${options.url}\`
        ${code}
      } }`
      const options = { apiKey: MARKER, url: `https://api.test/?token=url-${MARKER.split('').toReversed().join('')}` }
      const output = await outputOfAgent(t, [{ './plugin.mjs': options }], { 'plugin.mjs': plugin })
      assert.match(output, /bad \*\*\*/)
      requireHidden(output, [MARKER, options.url.slice(-24)], 'the agent')
    })
  }
})

it('no file or note of init worker and init lambda has a part of a secret', () => {
  const archive = { tag: '1', file: 'rollcall-1.tgz', bytes: Buffer.of() }
  const files = openProject(import.meta.dirname)
  const written = new Set<string>()
  for (const path of secretOptions) {
    for (const text of [MARKER, `\${UNSET:-${MARKER}}`]) {
      const controller = configWithSecret(path, text)
      const discoveryFunction = { ...controller, auth: 'none' }
      for (const [generate, raw] of [
        [workerFiles, discoveryFunction],
        [lambdaFiles, discoveryFunction],
        [lambdaFiles, controller],
      ]) {
        let output: string
        try {
          output = JSON.stringify(generate({ raw, file: 'rollcall.yaml', env: {}, files, flag: 'shop' }, archive))
          written.add(path.join('.'))
        } catch (error) {
          assert.equal(error.code, 'config', error.stack)
          output = error.message
        }
        requireHidden(output, [MARKER], `init with ${path.join('.')}`)
      }
    }
  }
  // Neither host can run these sources.
  const refused = secretOptions.filter((path) => !written.has(path.join('.'))).map((path) => path[4])
  assert.deepEqual(refused, ['registry', 'exec', 'gossip'])
})
