import assert from 'node:assert/strict'
import { test } from 'node:test'
import { configForFunction, resolveConfig } from '../../../cli/config/config.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { parseFunctionConfig } from '../../../core/config/function-config.ts'

const file = 'rollcall.yaml'
const distribution = { beam: { cookie: '${COOKIE}', epmd: { port: '${PORT}' } } }
const sources = [{ dns: { query: '${QUERY}', basename: 'app' } }, 'none']
const env = { COOKIE: 'canary', PORT: '4370', QUERY: 'web.internal', RELEASE_NODE: 'app@10.0.0.5' }

/** The topologies of a config, whether their options are defaults or written out. */
function meaningOf(raw: unknown): object[] {
  const { topologies } = parseConfig(raw, { file, env })
  return Object.entries(topologies).map(([name, { isDefaultDisconnect: _origin, ...topology }]) => [name, topology])
}

test('the effective config has every default and the values of variables, and no secret', () => {
  const raw = { $schema: './s.json', distribution, topologies: { 'token-shop': { sources } } }
  const shown = resolveConfig(raw, { file, env })
  const { policy, ...shop } =
    (shown as { topologies: Record<string, { policy: object }> }).topologies['token-shop'] ?? {}
  assert.deepEqual(shown, {
    node: 'app@10.0.0.5',
    distribution: { beam: { mode: 'sidecar', cookie: '(hidden)', epmd: { port: 4370 } } },
    topologies: { 'token-shop': { ...shop, policy } },
    agent: { leaveOnExit: false },
    log: { level: 'info' },
  })
  assert.deepEqual(shop, {
    interval: '5s',
    sources: [{ dns: { query: 'web.internal', basename: 'app', timeout: '5s' } }, 'none'],
  })
  // It is a config again, with the same meaning.
  assert.deepEqual(meaningOf(shown), meaningOf(raw))
})

test('the effective config of a controller has the rules that it uses', () => {
  const controller = { beam: { ...distribution.beam, mode: 'controller' } }
  const raw = { distribution: controller, topologies: { web: { sources } } }
  const shown = resolveConfig(raw, { file, env }) as { topologies: { web: { policy: Record<string, unknown> } } }
  const { policy } = shown.topologies.web
  assert.deepEqual([policy['dialTimeout'], policy['dialsPerRound'], policy['readiness']], ['60s', undefined, undefined])
  assert.deepEqual(meaningOf(shown), meaningOf(raw))
})

test("the effective config has each topology's own default of disconnect", () => {
  const topologies = { full: { sources }, partial: { sources, mesh: { degree: 4 } } }
  const shown = resolveConfig({ topologies }, { file, env }) as ReturnType<typeof parseConfig>
  const values = Object.values(shown.topologies).map(({ policy }) => policy.disconnect)
  assert.deepEqual(values, ['never', 'absent'])
})

test('the effective config hides the secrets of a plugin, also those in a URL', () => {
  const options = { token: 'canary', url: 'https://me:canary@nomad.test/v1?key=canary', node: 'app@10.0.0.5' }
  const plugins = [{ '@acme/nomad': options }, { './nomad.mjs': options }, { 'rollcall-secret-store': null }]
  const shown = resolveConfig({ topologies: { web: { sources: plugins } } }, { file, env })
  const hidden = { ...options, token: '(hidden)', url: 'https://…@nomad.test/v1?…' }
  assert.deepEqual((shown as { topologies: { web: { sources: unknown } } }).topologies.web.sources, [
    { '@acme/nomad': hidden },
    { './nomad.mjs': hidden },
    { 'rollcall-secret-store': null },
  ])
})

test('a function gets its part of the config, with each variable as written', () => {
  const topologies = { web: { sources: [...sources, { registry: {} }] } }
  const auth = [{ name: 'agents', sha256: 'a1'.repeat(32) }]
  const served = configForFunction({ node: 'a@h', distribution, agent: { state: 's' }, topologies, auth }, file)
  assert.deepEqual(served, { topologies, auth })
  assert.equal(
    parseFunctionConfig(served, { file, env }).topologies['web']?.sources[0]?.options['query'],
    'web.internal',
  )
})

test('a plain-text secret is rejected in the config for a function, and its key is named', () => {
  const withMeta = (secret: string) => ({
    topologies: { web: { sources: [{ static: { nodes: [{ node: 'a@h', meta: { password: secret } }] } }] } },
  })
  assert.doesNotThrow(() => configForFunction(withMeta('${PASSWORD}'), file))
  for (const secret of ['canary', '${PASSWORD:-canary}', 'x${PASSWORD}']) {
    assert.throws(
      () => configForFunction(withMeta(secret), file),
      ({ message }: Error) =>
        /nodes\[0\]\.meta\.password: .*plain text.*variable/.test(message) && !/canary/.test(message),
    )
  }
})

test('a file without topologies is rejected as the config for a function', () => {
  for (const raw of [null, 'text', {}, { topologies: null }, { topologies: 5 }])
    assert.throws(() => configForFunction(raw, file), { code: 'config', message: /topologies: .*not a map/ })
})

test('a source that only an agent can query is an error, because the function would list fewer nodes without it', () => {
  const topologies = { web: { sources: ['none', { gossip: { secret: '${S}' } }] } }
  assert.throws(() => configForFunction({ topologies }, file), {
    code: 'config',
    message: /topologies\.web\.sources\[1\]: .*cannot query the gossip source .*own config file/,
  })
})
