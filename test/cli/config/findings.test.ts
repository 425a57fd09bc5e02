import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { createAgent } from '../../../agent/agent.ts'
import { config, resolveConfig } from '../../../cli/config/config.ts'
import { runChecks } from '../../../cli/doctor/doctor.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { serve } from '../../../functions/node.ts'
import { temporaryDirectory } from '../../support/cli-process.ts'
import { createFakeLog } from '../../support/fakes.ts'

const origin = { file: 'rollcall.yaml', env: {} }
const AGENT = {
  node: 'a@10.0.0.1',
  distribution: { exec: { connect: ['true'], disconnect: ['true'], list: ['true'] } },
  auth: 'none',
}
// Its header loses the spaces.
const HTTP = { url: 'http://127.0.0.1:1', node: '{name}', headers: { Accept: ' text/json ' } }
const UNTRIMMED = { ...AGENT, topologies: { web: { interval: 'never', sources: [{ http: HTTP }] } } }
const TRIMMED = /http\.headers\.Accept: the value is used without/

async function fileWith(t: TestContext, raw: object): Promise<string> {
  const directory = await temporaryDirectory({ 'rollcall.yaml': JSON.stringify(raw, undefined, 1) })
  t.after(() => directory.remove())
  return join(directory.path, 'rollcall.yaml')
}

/** Runs `rollcall config` in this process. */
async function printed(t: TestContext, raw: object, json: boolean) {
  const file = await fileWith(t, raw)
  const text = { stdout: '', stderr: '' }
  const mocks = (['stdout', 'stderr'] as const).map((name) => {
    const write = process[name].write.bind(process[name])
    // The test runner sends its own messages as buffers.
    return t.mock.method(process[name], 'write', (chunk: string | Uint8Array) => {
      if (typeof chunk !== 'string') return write(chunk)
      text[name] += chunk
      return true
    })
  })
  try {
    return {
      code: await config({ config: file, json }),
      stdout: text.stdout,
      lines: text.stderr.split('\n').slice(0, -1),
    }
  } finally {
    for (const { mock } of mocks) mock.restore()
  }
}

test('rollcall config prints a warning once, on stderr', async (t) => {
  for (const json of [false, true]) {
    const { code, stdout, lines } = await printed(t, UNTRIMMED, json)
    assert.deepEqual([code, lines.length], [0, 1])
    assert.match(lines.join(), TRIMMED)
    assert.doesNotMatch(stdout, /without/)
  }
})

test('rollcall config lists all mistakes of a config at once, and each topology that gets the default hosts', async (t) => {
  const topologies = {
    web: { sources: [{ registry: { ttl: 60_000 } }], policy: { grace: 300 } },
    jobs: { sources: [{ registry: {} }, { static: { nodes: ['#a@h'] } }] },
    open: { sources: [{ registry: {} }], hosts: 'any' },
    aws: { sources: [{ ec2: { basename: 'app', timeout: 5_000 } }], groupBy: 'basename' },
    lan: {
      sources: [{ gossip: { heartbeat: 500 } }, { http: { ...HTTP, headers: { Token: '$TOKEN', Key: '${UNSET}' } } }],
    },
  }
  const { code, stdout, lines } = await printed(t, { topologies }, false)
  assert.deepEqual([code, stdout], [2, ''])
  const options = lines.map((line) => line.replace(/\S*rollcall\.yaml(, line \d+, column \d+)?: (topologies\.)?/, ''))
  assert.deepEqual(options.map((line) => /^(warning: )?[^:.]+(\.\S+(?=:))?/.exec(line)[0]).toSorted(), [
    'a discovery function needs auth',
    'aws.groupBy',
    'aws.sources[0].ec2.tags',
    'aws.sources[0].ec2.timeout',
    'jobs.sources[1].static.nodes',
    'lan.sources[0].gossip.heartbeat',
    'lan.sources[0].gossip.secret',
    'lan.sources[1].http.headers.Token',
    'warning: jobs',
    'warning: web',
    'web.policy.grace',
    'web.sources[0].registry.ttl',
  ])
})

test('rollcall config warns of a missing auth if the config may be that of a function', async (t) => {
  const { code, lines } = await printed(t, { topologies: { web: { sources: [{ static: { nodes: [] } }] } } }, false)
  assert.equal(code, 0)
  assert.match(lines.join('\n'), /^warning: .*needs auth.*auth: local\.$/)
})

test('rollcall config --json names each wrong value, needs no variable, and prints no config', async (t) => {
  const policy = { budget: '${UNSET}', misses: 'many', stale: '${OTHER:-soon}', maxWait: 'long' }
  const topologies = { web: { interval: 5, sources: [{ http: { url: '${UNSET}/nodes', host: '{ip}' } }], policy } }
  const { code, stdout, lines } = await printed(t, { auth: 'none', topologies }, true)
  assert.deepEqual([code, stdout], [2, ''])
  const options = lines.map((line) => /, line \d+, column \d+: topologies\.web\.(\S+):/.exec(line)?.[1])
  assert.deepEqual(options.map(String).toSorted(), ['interval', 'policy.maxWait', 'policy.misses', 'policy.stale'])
})

test('rollcall config --json refuses two sources with one name', async (t) => {
  const source = { static: { nodes: [] } }
  const { code, lines } = await printed(t, { topologies: { web: { sources: [source, source] } } }, true)
  assert.match(`${code} ${lines.join()}`, /^2 .*sources\[1\]\.static: /)
})

test('rollcall config --json rejects a topology whose sources are not a list', async (t) => {
  for (const web of [null, { sources: 5 }])
    await assert.rejects(printed(t, { topologies: { web } }, true), { code: 'config' })
})

test('doctor has a warning among the checks of the config', async (t) => {
  const checks = runChecks({ config: await fileWith(t, UNTRIMMED) }, () => undefined)
  for await (const { results } of checks) {
    const warnings = results.filter(({ status }) => status === 'warning')
    assert.deepEqual(
      warnings.map(({ code }) => code),
      ['value_trimmed'],
    )
    break
  }
})

test('an agent and a function log a warning once', async () => {
  const [ofAgent, ofFunction] = [createFakeLog(), createFakeLog()]
  const agent = createAgent(parseConfig(UNTRIMMED, origin), { log: ofAgent })
  await agent.discover()
  await agent.discover()
  await agent.stop()
  await (await serve({ config: parseConfig(UNTRIMMED, origin), log: ofFunction, port: 0 })).close()
  for (const { lines } of [ofAgent, ofFunction]) {
    assert.equal(lines.filter((line) => line.startsWith('warn') && TRIMMED.test(line)).length, 1)
  }
})

test('rollcall config hides what may be a password before the @ in the path of a URL with a port', () => {
  const raw = { topologies: { web: { sources: [{ function: { url: 'https://me:7/zebra@api.test' } }] } } }
  assert.doesNotMatch(JSON.stringify(resolveConfig(raw, origin)), /zebra/)
})

test('a registry gets a warning only if no token may register with it', async (t) => {
  const topologies = { web: { sources: [{ registry: {} }], hosts: 'any' }, jobs: { sources: ['none'] } }
  const token = (more) => [{ name: 'nodes', sha256: 'a1'.repeat(32), ...more }]
  for (const [auth, count] of [
    [token(), 1],
    [token({ verbs: ['register'], topologies: ['jobs'] }), 1],
    [token({ verbs: ['register'], topologies: ['web'] }), 0],
    [token({ verbs: ['register'] }), 0],
    ['none', 0],
  ]) {
    for (const json of [false, true]) {
      const { code, lines } = await printed(t, { topologies, auth }, json)
      assert.deepEqual([code, lines.length], [0, count], JSON.stringify(auth))
      for (const line of lines) assert.match(line, /topologies\.web: no token may register/)
    }
  }
})

test('groupBy is refused only if the sources give all nodes one basename', async (t) => {
  const dns = (basename?: string, name = 'dns') => ({ dns: { query: 'app.internal', basename, name } })
  const controller = { distribution: { beam: { mode: 'controller', cookie: 'secret' } } }
  const sidecar = { node: 'shop@10.0.0.1', distribution: { beam: { cookie: 'secret' } } }
  for (const [rest, sources, count] of [
    [{}, [dns('shop')], 1],
    [sidecar, [dns()], 1],
    [controller, [dns('shop')], 1],
    [{}, [dns('shop'), { registry: {} }], 0],
    [{}, [dns('blue'), dns('green', 'other')], 0],
    [controller, [dns('shop-*')], 0],
  ] as const) {
    // The JSON is for a function, which cannot ask the nodes for their names.
    for (const json of rest === controller ? [false] : [false, true]) {
      const { code, lines } = await printed(
        t,
        { ...rest, auth: 'none', topologies: { web: { sources, groupBy: 'basename' } } },
        json,
      )
      const errors = lines.filter((line) => line.includes('topologies.web.groupBy: it has no effect'))
      assert.deepEqual([code, errors.length], [2 * count, count], JSON.stringify([rest, sources]))
    }
  }
})
