import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseYaml } from '../../../agent/config/yaml.ts'
import { configForFunction, resolveConfig } from '../../../cli/config/config.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { locatedError } from '../../../core/config/text/error-position.ts'
import { configError } from '../../../core/schema/errors.ts'

const origin = { file: 'rollcall.yaml', env: { HOST: '"10.0.0.1"' } }
const NAMES = ['tokens', 'exec', 'headers', 'query', 'list', 'meta', 'cookie', 'policy', 'constructor', 'a/b', '$&']

function optionsOf(source: string): unknown {
  const raw = parseYaml(`topologies: { web: { sources: [${source}] } }`, origin.file)
  return parseConfig(raw, origin).topologies['web']?.sources[0]?.options
}

describe('the name of a topology', () => {
  const topology = {
    interval: '7s',
    hosts: ['10.0.0.2', '${HOST}'],
    sources: [{ dns: { query: '${QUERY:-}' } }, 'none'],
  }

  it('does not change how its options are read, shown or passed to a function', () => {
    const readAs = (name: string) => {
      const raw = { topologies: { [name]: topology } }
      const results = [parseConfig(raw, origin), resolveConfig(raw, origin), configForFunction(raw, origin.file)]
      return results.map((each) => Object.values((each as { topologies: object }).topologies))
    }
    for (const name of NAMES) assert.deepEqual(readAs(name), readAs('web'), name)
  })

  it('does not hide a wrong value', () => {
    for (const name of NAMES) {
      const raw = { topologies: { [name]: { sources: [], interval: 'soon' } } }
      assert.throws(() => parseConfig(raw, origin), /got "soon"$/, name)
    }
  })

  it('hides a value directly under it, which may be a secret with the wrong indentation', () => {
    assert.throws(() => parseConfig({ topologies: { cookie: 'zebra' } }, origin), /not shown here$/)
  })

  it('is refused if it is __proto__', () => {
    const raw: unknown = JSON.parse('{"topologies": {"__proto__": {"sources": []}, "web": {"sources": []}}}')
    assert.throws(() => parseConfig(raw, origin), /__proto__: JavaScript reserves this name/)
  })
})

describe('the name of a tag, a parameter or an option of a plugin', () => {
  it('is not a section of the config', () => {
    const tags = { agent: null, log: null, policy: null }
    assert.partialDeepStrictEqual(optionsOf(`ec2: { tags: ${JSON.stringify(tags)} }`), { tags })
    assert.deepEqual(optionsOf('./own.ts: { log: null }'), { log: null })
  })

  it('is not a merge key if it is in quotes', () => {
    assert.deepEqual(optionsOf('./own.ts: { "<<": 5 }'), { '<<': 5 })
  })

  it('is not a secret because an option with secrets has the same name, or because it filters a response', () => {
    const http = {
      url: 'https://api.test',
      host: '{ip}',
      query: { exec: 'all', headers: 'no' },
      up: { authorized: true },
    }
    assert.doesNotThrow(() => configForFunction({ topologies: { web: { sources: [{ http }] } } }, origin.file))
  })
})

describe('the position and the hint of an error', () => {
  const raw = parseYaml('log:\n  level: "in\u2013fo"\n', origin.file)
  const locate = (sentence: string, code: 'custom' | 'unrecognized_keys' | 'too_big') => {
    const error = locatedError(configError(origin.file, ['log', 'level'], sentence, { code }), raw, origin)
    return (error as Error).message.replace(sentence, '…')
  }

  it('follow the kind of the error, whatever its sentence says', () => {
    for (const sentence of ['wrong', 'x: unknown key, expected at most a list, not shown here']) {
      assert.match(
        locate(sentence, 'custom'),
        /line 2, column 10: log\.level: …\. There is a non-ASCII dash before the f\.$/,
      )
      assert.match(locate(sentence, 'too_big'), /line 2, column 10: log\.level: …$/)
      assert.match(locate(sentence, 'unrecognized_keys'), /line 2, column 3: log\.level: …$/)
    }
  })
})
