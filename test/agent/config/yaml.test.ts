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
  it('is rejected with the line and the YAML form of an assignment', () => {
    const lines = {
      'topologies:\n  web:\n    interval = 5s\n    sources: []': 3,
      [`${WEB}    interval = 5s`]: 4,
      '[topologies.web]\ninterval = "5s"': 2,
      'interval=5s': 1,
    }
    for (const [text, line] of Object.entries(lines)) {
      assert.throws(() => read(text), {
        message: new RegExp(`, line ${line}, .* Write interval: 5s, not interval = 5s`),
      })
    }
  })

  it('is named also where YAML reads the assignment as a value, without the secret in it', () => {
    assert.throws(
      () => read(`${WEB}distribution:\n  beam:\n    cookie = zebra`),
      /not shown here\. There is an = where YAML needs a colon/,
    )
  })

  it('is rejected with a pointer to init if it is the config of libcluster', () => {
    for (const text of [
      'config :libcluster,\n  topologies: [\n    a: [strategy: A]\n  ]',
      'config :libcluster, topologies: []',
    ]) {
      assert.throws(() => read(text), /line 1, column 1: This is Elixir code.* Run rollcall init/)
    }
  })

  it('may be a script inside a valid config', () => {
    const script = '          - |\n            config :shop, a: 1\n            nodes = 5\n'
    assert.ok(read(`topologies:\n  web:\n    sources:\n    - exec:\n        command:\n${script}`))
  })
})

describe('a small file that expands too much', () => {
  it('is rejected at the level that is too deep', () => {
    for (const level of ['[', '{', '- ', '? '])
      assert.throws(() => read(level.repeat(200)), /line 1, .* more than 100 levels/)
  })

  it('is rejected at the alias that makes its strings too long', () => {
    const text = `x-long: &long ${'a'.repeat(100_000)}\nx-all: [${'*long, '.repeat(400)}]`
    assert.throws(() => read(text), /line 2, .* more than 33554432 characters/)
  })
})
