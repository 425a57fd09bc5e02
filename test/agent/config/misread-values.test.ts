import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseYaml } from '../../../agent/config/yaml.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { parseFunctionConfig } from '../../../core/config/function-config.ts'

const file = 'rollcall.yaml'
const API = { url: 'https://api.test', host: '{ip}' }

function read(web: object, env: Record<string, string> = {}) {
  const { topologies, warnings = [] } = parseConfig({ topologies: { web: { sources: [], ...web } } }, { file, env })
  return {
    options: topologies['web']?.sources[0]?.options ?? {},
    found: warnings.map(({ code, path }) => `${code} ${path.slice(2).join('.')}`),
    said: warnings.map(({ message }) => message).join('\n'),
  }
}

function readSource(source: object, env: Record<string, string> = {}) {
  return read({ sources: [source] }, env)
}

describe('a duration without a unit', () => {
  it('is refused, with its line and both ways to write it', () => {
    const raw = parseYaml('topologies:\n  web:\n    sources: []\n    policy: { grace: 300 }\n', file)
    const message = 'rollcall.yaml, line 4, column 22: topologies.web.policy.grace: 300 has no unit: 300s or 300ms?'
    assert.throws(() => parseConfig(raw, { file, env: {} }), { code: 'config', message })
  })

  it('is refused in the topology, in the policy and in the options of sources', () => {
    const policies = ['grace', 'confirm', 'stale', 'drain', 'dialTimeout', 'halfLife', 'maxWait']
    const sources = [
      { dns: { query: 'web.test', timeout: 3_600 } },
      { consul: { service: 'web', timeout: 3_600 } },
      { gossip: { secret: 's', heartbeat: 3_600 } },
      { registry: { ttl: 3_600 } },
      { function: { url: API.url, register: { ttl: 3_600 } } },
    ]
    const topologies = [
      { interval: 3_600 },
      ...policies.map((key) => ({ policy: { [key]: 3_600 } })),
      ...sources.map((source) => ({ sources: [source] })),
    ]
    for (const web of topologies) assert.throws(() => read(web), /3600 has no unit/, JSON.stringify(web))
  })

  it('is not confused with 0, or with another number whose key is that of a duration', () => {
    const sources = [
      { gossip: { secret: 's', ttl: 2 } },
      { http: { ...API, query: { timeout: 30 } } },
      { './own.ts': { timeout: 30 } },
    ]
    assert.deepEqual(read({ interval: '5s', policy: { drain: 0, misses: 5 }, sources }).found, [])
  })

  it('is rejected in a variable, with the units to choose from', () => {
    assert.throws(() => read({ policy: { grace: '${GRACE}' } }, { GRACE: '300' }), /\$\{GRACE\}s or \$\{GRACE\}ms/)
  })
})

describe('a value that looks like a template', () => {
  const odd = ['$TRONG_pass', 'a{{b}}c', '<%x%>', '<fill in: nothing>', '${OTHER}', 'tcp://host:70000']

  it('is used as it is and without a warning if it comes from the environment', () => {
    for (const KEY of odd) {
      const { options, found } = readSource({ http: { ...API, headers: { 'X-Key': '${KEY}' } } }, { KEY })
      assert.deepEqual([options['headers'], found], [{ 'X-Key': KEY }, []])
    }
    const DB = 'postgres://shop:$HOP_1@db.test/shop'
    const { options, found } = readSource({ postgres: { url: '${DB}' } }, { DB })
    assert.deepEqual([options['url'], found], [DB, []])
  })

  it('is refused without being quoted if it is in the file', () => {
    const tokens = ['$ZEBRA', '$zebra', '{{ .Values.zebra }}', '${UNSET:-$ZEBRA}']
    const sources = [
      ...tokens.map((token) => ({ function: { url: API.url, token } })),
      { gossip: { secret: '$ZEBRA' } },
      { http: { ...API, headers: { Authorization: 'Bearer $ZEBRA' } } },
      { http: { ...API, url: 'https://api.test/$ZEBRA/nodes' } },
      { 'rollcall-own': { token: '$ZEBRA' } },
    ]
    const message = /^(?!.*zebra).*the value contains .*Write a variable as \$\{NAME\}.*variable\.$/i
    for (const source of sources) assert.throws(() => readSource(source), { code: 'config', message })
  })

  it('is accepted in the arguments of a program or the options of a plugin', () => {
    const sources = [
      { exec: { command: ['docker', '{{.Names}}', '$ALL'] } },
      { 'rollcall-own': { format: '{{.Name}}' } },
    ]
    assert.deepEqual(read({ sources }).found, [])
  })

  it('is rejected if it is a placeholder of rollcall init', () => {
    assert.throws(
      () => readSource({ kubernetes: { selector: '<fill in: the labels>' } }),
      /rollcall init left this value for you/,
    )
  })
})

describe('the path of a URL', () => {
  it('may have an @ or a $, also after a port', () => {
    for (const path of ['nodes/shop@10.1.1.1', '@acme/nodes', 'Nodes/$count', 'via/shop@10.1.1.1:70000']) {
      const url = `http://api.test:8080/${path}`
      assert.equal(readSource({ http: { ...API, url } }).options['url'], url)
    }
  })
})

describe('a secret, a header or a parameter', () => {
  it('gets a warning if it loses quotes or spaces, but not for the line break of echo', () => {
    const source = { function: { url: '${URL}', token: '${TOKEN}' } }
    const URL = `"${API.url}"`
    for (const TOKEN of ['"zebra"', 'zebra ', 'ze\u200bbra']) {
      const { options, found, said } = readSource(source, { URL, TOKEN })
      assert.deepEqual([options['token'], found], ['zebra', ['value_trimmed sources.0.function.token']])
      assert.doesNotMatch(said, /bra/)
    }
    assert.deepEqual(readSource(source, { URL, TOKEN: 'zebra\n' }).found, [])
  })

  it('keeps the quotes that the file has around a variable', () => {
    const { options, found } = readSource({ http: { ...API, query: { q: '"${PHRASE}"' } } }, { PHRASE: 'a b' })
    assert.deepEqual([options['query'], found], [{ q: '"a b"' }, []])
  })

  it('is refused if its variable is empty', () => {
    for (const source of [
      { http: { ...API, query: { api_key: '${KEY:-}' } } },
      { 'rollcall-own': { token: '${KEY:-}' } },
    ]) {
      assert.throws(() => readSource(source), { code: 'config', message: /the secret \$\{KEY\} is empty/ })
    }
  })
})

describe('an option that cannot apply', () => {
  it('is refused in the policy of a controller', () => {
    const distribution = { beam: { mode: 'controller', cookie: 'c' } }
    for (const policy of [{ readiness: 'latched' }, { dialsPerRound: 5 }]) {
      const raw = { distribution, topologies: { web: { sources: [], policy } } }
      assert.throws(() => parseConfig(raw), { code: 'config', message: /policy\.\w+: a controller .*Remove/ })
    }
  })

  it('is refused if hosts has any in a list', () => {
    assert.throws(() => read({ hosts: ['any'] }), /write hosts: any/)
  })
})

describe('a serverless function', () => {
  it('refuses the same values, and has the same warnings', () => {
    const parse = (web) =>
      parseFunctionConfig({ topologies: { web: { sources: [], ...web } } }, { file, env: { KEY: '' } })
    for (const [web, message] of [
      [{ policy: { grace: 300 } }, /no unit/],
      [{ sources: [{ http: { ...API, query: { token: '$KEY' } } }] }, /without braces/],
      [{ sources: [{ http: { ...API, query: { token: '${KEY}' } } }] }, /is empty/],
      [{ sources: [{ static: { nodes: ['#a@h'] } }] }, /punctuation/],
      [{ sources: [{ dns: { query: 'web.test', basename: 'app' } }], groupBy: 'basename' }, /no effect/],
    ] as const) {
      assert.throws(() => parse(web), { code: 'config', message })
    }
    assert.equal(parse({ sources: [{ registry: {} }] }).warnings[0].code, 'registry_without_hosts')
  })
})
