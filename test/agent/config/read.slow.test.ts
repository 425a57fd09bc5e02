import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { configForFunction, resolveConfig } from '../../../cli/config/config.ts'
import { configJsonSchema } from '../../../cli/config/schema.ts'
import { readConfig } from '../../../agent/config/read.ts'
import { requireSelf } from '../../../agent/config/node-name.ts'
import { RollcallError } from '../../../core/common/error.ts'
import { temporaryDirectory } from '../../support/cli-process.ts'

const SAMPLE = fileURLToPath(new URL('../../../rollcall.yaml', import.meta.url))

describe('a config file', () => {
  let directory: Awaited<ReturnType<typeof temporaryDirectory>>
  before(async () => {
    directory = await temporaryDirectory()
  })
  after(() => directory.remove())

  async function read(text: string | Uint8Array) {
    const file = join(directory.path, 'file')
    await writeFile(file, text)
    return await readConfig(file, {})
  }

  /** The error message, without the name of the file. */
  async function errorOf(text: string | Uint8Array): Promise<string> {
    const error: unknown = await read(text).then(
      () => assert.fail(`no error found in ${String(text).slice(0, 200)}`),
      (error: unknown) => error,
    )
    assert.ok(error instanceof RollcallError)
    return error.message.replace(/^.*\/file(: |, )/, '')
  }

  it('means the same in YAML and in JSON', async () => {
    const yaml = await read('topologies:\n  web:\n    sources:\n      - static: { nodes: [a@h] }\n      - none:\n')
    const json = await read('{"topologies": {"web": {"sources": [{"static": {"nodes": ["a@h"]}}, "none"]}}}')
    assert.deepEqual(yaml, json)
  })

  it('may define a part once and use it again', async () => {
    const config = await read('topologies:\n  web: &all { sources: [{ static: { nodes: [a@h] } }] }\n  jobs: *all\n')
    assert.deepEqual(config.topologies['web'], config.topologies['jobs'])
  })

  it('gets RELEASE_COOKIE from the environment, else from the file in which erl finds its cookie', async () => {
    const text = '{ distribution: { beam: { cookie: "${RELEASE_COOKIE}" } }, topologies: { web: { sources: [] } } }'
    const file = join(directory.path, 'cookie.yaml')
    await writeFile(file, text)
    const cookieWith = async (env: Record<string, string>) => {
      const { distribution } = await readConfig(file, { HOME: directory.path, ...env })
      return distribution !== undefined && 'beam' in distribution && distribution.beam.cookie
    }
    await assert.rejects(cookieWith({}), { message: /variable RELEASE_COOKIE is not set/ })
    const config = join(directory.path, '.config')
    await mkdir(join(config, 'erlang'), { recursive: true })
    await writeFile(join(config, 'erlang/.erlang.cookie'), 'OF-THE-CONFIG\n')
    assert.equal(await cookieWith({}), 'OF-THE-CONFIG')
    await writeFile(join(directory.path, '.erlang.cookie'), '\ufeffOF-THE-HOME\r\n')
    assert.equal(await cookieWith({ XDG_CONFIG_HOME: config }), 'OF-THE-HOME')
    await writeFile(join(directory.path, '.erlang.cookie'), 'OF-THE-HOME', 'utf16le')
    await assert.rejects(cookieWith({}), { code: 'config', message: /\.erlang\.cookie is not UTF-8/ })
    assert.equal(await cookieWith({ RELEASE_COOKIE: 'of-the-release' }), 'of-the-release')
  })

  it('that is not YAML is rejected with the position of the error, without the text around it', async () => {
    const cases = {
      'a: "hunter2': /^line 1, column 12: .*Missing closing "quote/,
      'a: |hunter2\n  b': /^line 1, column 5: .*unexpected characters.*indentation/,
      'a: 1\na: 2': /^line 2, column 1: .*Map keys must be unique/,
      'a: 1\n---\nb: 2': /^line 2, column 1: .*a second document/,
      'a: !hunter2': /^line 1, column 4: .*unknown tag.*quotes/,
      'a: !!set { hunter2 }': /^line 1, column 4: .*unknown tag/,
      'a: !b!hunter2 c': /^line 1, column 4: .*unknown tag.*quotes/,
      'a: "\\Uhunter2"': /^line 1, column 5: .*unknown escape.*single quotes/,
      '%hunter2\n---\na: b': /^line 1, column 1: .*unknown directive/,
      'a: *hunter2': /alias .*no anchor/,
      '[a]: hunter2': /^line 1, column 1: .*key is not a string.*template/,
      'a: {{ .Values.hunter2 }}': /^line 1, column 5: .*key is not a string.*template/,
      'a:\n  hunter2:5\n  b: 1': /^line 2, column 3: .*Implicit keys.*no space after the colon/,
      'a: “hunter2: 1”\nb: 1': /^line 1, column 4: .*Nested mappings.*a typographic quote inside/,
      hunter2: /a map with the key topologies, got a string that is not shown/,
    }
    for (const [text, expected] of Object.entries(cases)) {
      const message = await errorOf(text)
      assert.match(message, expected)
      assert.doesNotMatch(message, /hunter2/)
    }
  })

  it('names the line and the column of the option that is wrong, or of the map that merges it', async () => {
    const web = (text: string) => `x-all: &all\n  interval: 5\ntopologies:\n  web:\n    sources: []\n${text}`
    const unit = 'topologies.web.interval: 5 has no unit: 5s or 5ms?'
    const cases = {
      [web('    interval:   5')]: `line 6, column 17: ${unit}`,
      [web('    <<: *all')]: `line 4, column 3: ${unit}`,
      [web('    intervall: 5s')]:
        'line 6, column 5: topologies.web.intervall: unknown key intervall, did you mean interval?',
      'log: {}\ntopologies:\n  web: {}': 'line 3, column 3: topologies.web.sources: expected a list, got nothing',
      [web('    policy: { misses:5 }')]:
        'line 6, column 15: topologies.web.policy: unknown key "misses...", did you mean misses? There is no space after the colon.',
    }
    for (const [text, expected] of Object.entries(cases)) assert.equal(await errorOf(text), expected)
  })

  it('with a missing space is rejected with a hint about where it belongs', async () => {
    const web = 'topologies:\n  web:\n    sources:'
    const cases = {
      [`${web}\n      -none`]: /line 4, .* got "-none"\. There is no space after the dash\.$/,
      [`${web}\n      -static: {}`]: /got a map with -static\. There is no space after the dash\.$/,
      [`${web}\n      - dns:\n        query: a.test`]: /line 5, .*indentation .* under dns\.$/,
      [`${web} []\nagent:\nstate: s.json`]: /line 5, .*indentation .* under agent\.$/,
    }
    for (const [text, expected] of Object.entries(cases)) assert.match(await errorOf(text), expected)
  })

  it('may merge shared parts, keep them under x- at the top, and use one of them 500 times', async () => {
    const nodes = Array.from({ length: 500 }, (_, index) => `{ node: a${index}@h, meta: *eu }`)
    const { topologies } = await read(`
x-meta: &eu { zone: eu-1 }
x-slow: &slow { interval: 20s, policy: &calm { misses: 5, budget: 0.5 } }
x-none: &none { interval: 30s, sources: [] }
topologies:
  web:
    <<: [*slow, *none]
    policy: { <<: *calm, misses: 7 }
  jobs: { <<: *none, sources: [static: { nodes: [${nodes.join(', ')}] }] }
`)
    const { web, jobs } = topologies
    assert.deepEqual([web?.intervalMs, web?.policy.misses, web?.policy.budget], [20_000, 7, 0.5])
    const members = jobs?.sources[0]?.options['nodes'] as { meta: unknown }[]
    assert.deepEqual([jobs?.intervalMs, members.length, members[499]?.meta], [30_000, 500, { zone: 'eu-1' }])
  })

  it('with a key twice, a merge key without a map, or aliases that expand too much is rejected', async () => {
    const more = Array.from({ length: 30 }, (_, index) => `a${index + 1}: &a${index + 1} [*a${index}, *a${index}]`)
    const cases = {
      'a: 1\n"a": 2': /line 2, column 1: .*Map keys must be unique/,
      '1: a\n"1": b': /line 2, column 1: .*Map keys must be unique/,
      'a: 1\n<<: 5': /merge key \(<<\) needs a map/,
      [`a0: &a0 [1, 1]\n${more.join('\n')}`]: /anchor .* more than 10000 times/,
      [`a: &a 1\nb: [${'*a,'.repeat(10_001)}]`]: /anchor .* more than 10000 times/,
      'topologies: &a { web: *a }': /a value that contains itself/,
    }
    for (const [text, expected] of Object.entries(cases)) assert.match(await errorOf(text), expected)
  })

  it('means the same with a byte order mark, any line endings and trailing blank lines', async () => {
    const text =
      '# Zürich\ntopologies:\n  web: { sources: [static: { nodes: [{ node: a@h, meta: { city: Zürich } }] }] }\n'
    const copies = [`\ufeff${text}`, text.replaceAll('\n', '\r\n'), text.replaceAll('\n', '\r'), `${text}\n \n\n`]
    for (const copy of copies) {
      const { topologies } = await read(copy)
      const nodes = [{ node: 'a@h', status: 'up', meta: { city: 'Zürich' } }]
      assert.deepEqual(topologies['web']?.sources[0]?.options, { nodes })
    }
  })

  it('that is not UTF-8 is rejected with the first such line', async () => {
    const text = 'topologies:\n  web: { sources: [] }\n'
    const little = Buffer.from(`\ufeff${text}`, 'utf16le')
    const big = Buffer.from(little).swap16()
    for (const copy of [little, little.subarray(2), big, big.subarray(2)]) {
      assert.match(await errorOf(copy), /^line 1: the file is not UTF-8/)
    }
    assert.match(await errorOf(Buffer.from(`${text}# Zürich`, 'latin1')), /^line 3: the file is not UTF-8/)
  })

  it('that was damaged by copying it from a web page is rejected with the line and the cause', async () => {
    const text = 'node: app@10.0.0.1\ntopologies:\n  web:\n    interval: 20s\n    sources:\n      - none\n'
    const cases = {
      [`\`\`\`yaml\n${text}\`\`\`\n`]: /^line 1: .*code fence/,
      [`${text}~~~\n`]: /^line 7: .*code fence/,
      [text.replaceAll('  ', ' \u00a0')]: /^line 3: .*indentation has a no-break space/,
      [text.replace('- ', '-\u00a0')]: /^line 6: .*indentation has a no-break space/,
      [text.replace(': 20s', ':\u00a020s')]: /^line 4, .*a no-break space/,
      [text.replace('web:', 'web:\u00a0')]: /^line 3, .*a no-break space/,
      [text.replace('web:', 'web:\u200b')]: /^line 3, .*an invisible character/,
      [text.replace('web', 'web\u200b')]: /^line 3, .*a key has .*an invisible character/,
      [text.replace('web', '“web”')]: /^line 3, .*a key has .*typographic quotes/,
      [`${text}agent:\n  state: state.json\u00a0# a comment`]: /^line 8, .*a no-break space before #/,
    }
    for (const [copy, expected] of Object.entries(cases)) assert.match(await errorOf(copy), expected)
  })

  it('with a port beyond 65535 in an address is rejected, but not for a password that looks like one', async () => {
    const web = (source: string) => `topologies: { web: { sources: [${source}] } }`
    const sources = [
      'function: { url: "http://10.0.0.2:87888/api" }',
      'dns: { query: a.test, server: "udp://[fd00::1]:99999" }',
      'postgres: { url: "postgres://a:b@10.0.0.2:87888/d" }',
    ]
    for (const source of sources) {
      assert.match(await errorOf(web(source)), /line 1, column \d+: .* port .* above 65535$/)
    }
    assert.ok(await read(web('postgres: { url: "postgres://a:99999@10.0.0.2:5432/d:99999" }')))
  })

  it('keeps a cookie as it is, including invisible characters', async () => {
    const cookieOf = async (written: string) => {
      const { distribution } = await read(
        `topologies: { web: { sources: [] } }\ndistribution:\n  beam:\n    cookie: ${written}\n`,
      )
      return distribution !== undefined && 'beam' in distribution && distribution.beam.cookie
    }
    for (const cookie of ['\u00a0c\u200b', '“c”', 'c\u00a0']) assert.equal(await cookieOf(cookie), cookie)
    assert.equal(await cookieOf('|\n      c'), 'c\n')
  })

  it('may have a section whose lines are all comments', async () => {
    const text =
      'topologies:\n  web:\n    sources: []\n    policy:\n      # misses: 5\nagent:\n  # state: state.json\nlog:\n'
    assert.deepEqual(await read(text), await read('topologies: { web: { sources: [] } }'))
  })

  it('that is larger than 4 MiB is rejected, also from a pipe', async () => {
    const message = /larger than 4194304 bytes.* http or exec/
    assert.match(await errorOf(Buffer.alloc(4 * 1024 * 1024 + 1, '#')), message)
    await assert.rejects(readConfig('/dev/zero', {}), { code: 'config', message })
  })

  it('with the content of the sample is valid, and needs no environment', async () => {
    const { node, topologies } = await readConfig(SAMPLE, {})
    assert.equal(node, 'app@10.0.0.1')
    assert.deepEqual(Object.keys(topologies), ['web'])
  })
})

describe('the config of a JSON API with a token', () => {
  const configOf = (headers: object) => ({
    topologies: { web: { sources: [{ http: { url: 'https://api.test', host: '{ip}', headers } }] } },
  })

  it('is printed without any header', () => {
    const raw = configOf({ Authorization: 'Bearer ${TOKEN}', 'X-Pass': 'hunter2' })
    const shown = JSON.stringify(resolveConfig(raw, { file: 'a.yaml', env: { TOKEN: 'hunter2' } }))
    assert.match(shown, /"Authorization":"\(hidden\)"/)
    assert.doesNotMatch(shown, /hunter2/)
  })

  it('goes to a function only with the token as a variable', () => {
    for (const value of ['Bearer ${TOKEN}', 'PVEAPIToken=${TOKEN}', '${TOKEN}']) {
      configForFunction(configOf({ Authorization: value, Metadata: 'true' }), 'a.yaml')
    }
    for (const name of ['Authorization', 'X-Api-Key', 'X-Auth-Token']) {
      assert.throws(() => configForFunction(configOf({ [name]: 'Bearer hunter2' }), 'a.yaml'), {
        message: new RegExp(`headers\\.${name}: .*plain text.*variable`),
      })
    }
  })
})

describe('the name of this node', () => {
  const file = 'rollcall.yaml'

  it('comes from the config, else from ROLLCALL_NODE, else from RELEASE_NODE', () => {
    const env = { ROLLCALL_NODE: 'b@h', RELEASE_NODE: 'c@[::0:1]' }
    assert.equal(requireSelf({ node: 'a@h' }, { file, env }), 'a@h')
    assert.equal(requireSelf({}, { file, env }), 'b@h')
    assert.equal(requireSelf({}, { file, env: { ...env, ROLLCALL_NODE: '' } }), 'c@::1')
  })

  it('is required if none of them has it', () => {
    const message = /^rollcall\.yaml: node: .*ROLLCALL_NODE or RELEASE_NODE/
    assert.throws(() => requireSelf({}, { file, env: {} }), { code: 'config', message })
  })
})

describe('the JSON Schema of the config', () => {
  const schema = configJsonSchema()

  it('has every key of the sample, and requires only topologies', () => {
    assert.equal(schema.$schema, 'https://json-schema.org/draft/2020-12/schema')
    assert.deepEqual(schema.required, ['topologies'])
    assert.equal(schema.additionalProperties, false)
    const keys = ['$schema', 'node', 'distribution', 'topologies', 'agent', 'auth', 'allowPlainHttp', 'cors', 'log']
    assert.deepEqual(Object.keys(schema.properties), keys)
  })

  it('describes durations as strings with a pattern', () => {
    const topology = schema.properties?.['topologies']?.additionalProperties
    const policy = topology.properties?.['policy']?.properties
    const pattern = new RegExp(policy?.['grace']?.pattern ?? '^$')
    assert.match('1.5s', pattern)
    assert.doesNotMatch('5 sec', pattern)
  })
})
