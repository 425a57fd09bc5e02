import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseYaml } from '../../../agent/config/yaml.ts'
import { parseConfig } from '../../../core/config/config.ts'

const file = 'rollcall.yaml'
const WEB = 'topologies:\n  web:\n    sources: []\n'

function read(text: string) {
  return parseConfig(parseYaml(text, file), { file, env: {} })
}

describe('a config in another language', () => {
  it('is rejected with its line, and without the secret in it', () => {
    const lines = {
      'topologies:\n  web:\n    interval = 5s\n    sources: []': 3,
      '[topologies.web]\ninterval = "5s"': 2,
      [`${WEB}distribution:\n  beam:\n    cookie = zebra`]: 6,
      'config :libcluster, topologies: []': 1,
    }
    for (const [text, line] of Object.entries(lines)) {
      assert.throws(() => read(text), { code: 'config', message: new RegExp(`, line ${line}, (?!.*zebra)`) })
    }
  })

  it('may be a script inside a valid config', () => {
    const script = '          - |\n            config :shop, a: 1\n            ```\n'
    assert.ok(read(`topologies:\n  web:\n    sources:\n    - exec:\n        command:\n${script}`))
  })
})

describe('a config that is nested deeper than the stack allows', () => {
  it('is rejected with its line', () => {
    for (const level of ['[', '- ']) assert.throws(() => read(level.repeat(20_000)), /line 1, .* nested too deeply/)
  })
})

describe('an alias', () => {
  it('means the last anchor with its name', () => {
    const text = 'a: &outer [&x 1]\nb: &x 2\nc: *outer\nd: *x'
    assert.deepEqual(parseYaml(text, file), { a: [1], b: 2, c: [1], d: 2 })
  })
})

describe('a config that a program has decoded itself', () => {
  it('may still have its byte order mark and CRLF', () => {
    assert.deepEqual(parseYaml('\ufeffa: |\r\n  one\r\n  two\r\n', file), { a: 'one\ntwo\n' })
  })
})
