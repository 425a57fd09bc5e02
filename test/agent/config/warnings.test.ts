import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseYaml } from '../../../agent/config/yaml.ts'
import { parseConfig } from '../../../core/config/config.ts'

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
  it('is read as milliseconds, with a warning that has its line and both ways to write it', () => {
    const raw = parseYaml('topologies:\n  web:\n    sources: []\n    policy: { grace: 300 }\n', file)
    const { topologies, warnings } = parseConfig(raw, { file, env: {} })
    assert.equal(topologies['web']?.policy.grace, 300)
    assert.deepEqual(warnings, [
      {
        code: 'duration_without_unit',
        path: ['topologies', 'web', 'policy', 'grace'],
        message:
          'rollcall.yaml, line 4, column 22: topologies.web.policy.grace: 300 has no unit and is read as 300ms. Write 300s for seconds, or 300ms to keep it.',
      },
    ])
  })

  it('gets a warning in the topology, in the policy and in the options of sources', () => {
    const policy = { grace: 1, confirm: 1, stale: 1, drain: 1, dialTimeout: 100, halfLife: 1_000, maxWait: 100 }
    const sources = [
      { dns: { query: 'web.test', timeout: 30 } },
      { consul: { service: 'web', timeout: 30 } },
      { gossip: { heartbeat: 500 } },
      { registry: { ttl: 3_600 } },
      { function: { url: API.url, register: { ttl: 3_600 } } },
    ]
    const ofSources = [
      '0.dns.timeout',
      '1.consul.timeout',
      '2.gossip.heartbeat',
      '3.registry.ttl',
      '4.function.register.ttl',
    ]
    const paths = [
      'interval',
      ...Object.keys(policy).map((key) => `policy.${key}`),
      ...ofSources.map((path) => `sources.${path}`),
    ]
    assert.deepEqual(
      read({ interval: 1_800, policy, sources }).found.toSorted(),
      paths.map((path) => `duration_without_unit ${path}`).toSorted(),
    )
  })

  it('is not confused with 0, or with another number whose key is that of a duration', () => {
    const sources = [
      { gossip: { ttl: 2 } },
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

  it('is used as it is, with a warning that does not quote it, if it is in the file', () => {
    for (const token of ['$ZEBRA', '{{ .Values.zebra }}', '${UNSET:-$ZEBRA}']) {
      const { found, said } = readSource({ function: { url: API.url, token } })
      assert.deepEqual(found, ['unfilled_template sources.0.function.token'])
      assert.doesNotMatch(said, /zebra/i)
    }
  })

  it('gets no warning in the arguments of a program or the options of a plugin', () => {
    const sources = [
      { exec: { command: ['docker', '{{.Names}}', '$ALL'] } },
      { 'rollcall-own': { format: '{{.Name}}' } },
    ]
    assert.deepEqual(read({ sources }).found, [])
  })

  it('is rejected if it is a placeholder of rollcall init', () => {
    assert.throws(
      () => readSource({ kubernetes: { selector: '<fill in: the labels>' } }),
      /rollcall init could not read/,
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

  it('may be empty if only its name suggests a secret, with a warning', () => {
    const { options, found } = readSource({ http: { ...API, query: { passwordless: '${MODE:-}' } } })
    assert.deepEqual(
      [options['query'], found],
      [{ passwordless: '' }, ['empty_secret sources.0.http.query.passwordless']],
    )
  })
})
