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
const BARE = {
  node: 'a@10.0.0.1',
  distribution: { exec: { connect: ['true'], disconnect: ['true'], list: ['true'] } },
  topologies: { web: { sources: [], policy: { grace: 300 } } },
}
const UNIT = /topologies\.web\.policy\.grace: 300 has no unit and is read as 300ms/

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
    const { code, stdout, lines } = await printed(t, BARE, json)
    assert.deepEqual([code, lines.length], [0, 1])
    assert.match(lines.join(), UNIT)
    assert.doesNotMatch(stdout, /unit/)
  }
})

test('rollcall config --json warns about each wrong value, needs no variable, and exits with 0', async (t) => {
  const policy = { budget: '${UNSET}', misses: 'many', stale: '${OTHER:-soon}', maxWait: 'long' }
  const topologies = { web: { interval: 5, sources: [{ http: { url: '${UNSET}/nodes', host: '{ip}' } }], policy } }
  const { code, stdout, lines } = await printed(t, { topologies }, true)
  assert.deepEqual([code, JSON.parse(stdout)], [0, { topologies }])
  const options = lines.map((line) => /^warning: .*, line \d+, column \d+: topologies\.web\.(\S+):/.exec(line)?.[1])
  assert.deepEqual(options.map(String).toSorted(), ['interval', 'policy.maxWait', 'policy.misses', 'policy.stale'])
})

test('rollcall config --json warns about two sources with one name', async (t) => {
  const source = { static: { nodes: [] } }
  const { lines } = await printed(t, { topologies: { web: { sources: [source, source] } } }, true)
  assert.match(lines.join(), /sources\[1\]\.static: /)
})

test('rollcall config --json rejects a topology whose sources are not a list', async (t) => {
  for (const web of [null, { sources: 5 }])
    await assert.rejects(printed(t, { topologies: { web } }, true), { code: 'config' })
})

test('doctor has a warning among the checks of the config', async (t) => {
  const checks = runChecks({ config: await fileWith(t, BARE) }, () => undefined)
  for await (const { results } of checks) {
    const warnings = results.filter(({ status }) => status === 'warning')
    assert.deepEqual(
      warnings.map(({ code }) => code),
      ['duration_without_unit'],
    )
    break
  }
})

test('an agent and a function log a warning once', async () => {
  const [ofAgent, ofFunction] = [createFakeLog(), createFakeLog()]
  const agent = createAgent(parseConfig(BARE, origin), { log: ofAgent })
  await agent.discover()
  await agent.discover()
  await agent.stop()
  await (await serve({ config: parseConfig(BARE, origin), log: ofFunction, port: 0 })).close()
  for (const { lines } of [ofAgent, ofFunction]) {
    assert.equal(lines.filter((line) => line.startsWith('warn') && UNIT.test(line)).length, 1)
  }
})

test('rollcall config hides what may be a password before the @ in the path of a URL with a port', () => {
  const raw = { topologies: { web: { sources: [{ function: { url: 'https://me:7/zebra@api.test' } }] } } }
  assert.doesNotMatch(JSON.stringify(resolveConfig(raw, origin)), /zebra/)
})

test('a registry gets a warning only if no token may register with it', async (t) => {
  const topologies = { web: { sources: [{ registry: {} }] }, jobs: { sources: ['none'] } }
  const token = (more) => [{ name: 'nodes', sha256: 'a1'.repeat(32), ...more }]
  for (const [auth, count] of [
    [token(), 1],
    [token({ verbs: ['register'], topologies: ['jobs'] }), 1],
    [token({ verbs: ['register'], topologies: ['web'] }), 0],
    [token({ verbs: ['register'] }), 0],
    ['none', 0],
    [undefined, 0],
  ]) {
    for (const json of [false, true]) {
      const { code, lines } = await printed(t, { topologies, auth }, json)
      assert.deepEqual([code, lines.length], [0, count], JSON.stringify(auth))
      for (const line of lines) assert.match(line, /topologies\.web: no token may register/)
    }
  }
})

test('groupBy gets a warning only if the sources give all nodes one basename', async (t) => {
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
      const { code, lines } = await printed(t, { ...rest, topologies: { web: { sources, groupBy: 'basename' } } }, json)
      const warnings = lines.filter((line) => line.includes('topologies.web.groupBy: it has no effect'))
      assert.deepEqual([code, warnings.length], [0, count], JSON.stringify([rest, sources]))
    }
  }
})
