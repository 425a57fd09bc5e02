import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { inspect } from 'node:util'
import { stringify } from 'yaml'
import { parseYaml } from '../../../agent/config/yaml.ts'
import { configForFunction, resolveConfig } from '../../../cli/config/config.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { configWithSecret, requireHidden, secretOptions } from '../secret-config.ts'

const [HEAD, TAIL] = ['Zq8hTn3WvLx5', 'Rb7KdPm2Yc4F']
const SECRET = HEAD + TAIL
const origin = { file: 'rollcall.yaml', env: {} }

/** Each of these changes the text around the secret. */
const TYPOS = {
  'no space after the colon': (text) => text.replace(/: (?=\S*Zq8)/, ':'),
  'no colon': (text) => text.replace(/: (?=\S*Zq8)/, ' '),
  'neither colon nor space': (text) => text.replace(/: (?=\S*Zq8)/, ''),
  'an equals sign': (text) => text.replace(/: (?=\S*Zq8)/, '='),
  'a semicolon': (text) => text.replace(/: (?=\S*Zq8)/, '; '),
  'a no-break space': (text) => text.replace(/: (?=\S*Zq8)/, ':\u00a0'),
  'a misspelled key without a space': (text) => text.replace(/(\w)\w([\w-]+): (?=\S*Zq8)/, '$1$2:'),
  'no key': (text) => text.replace(/[\w-]+: (?=\S*Zq8)/, ''),
  'no comma or line break before the key': (text) => text.replace(/[,\n] *([\w-]+): (?=\S*Zq8)/, ' $1:'),
  'no space, and no comma after the value': (text) => text.replace(/: (\S*Zq8\S*),/, ':$1'),
  'too much indentation': (text) => text.replace(/([\w-]+): (?=\S*Zq8)/, '  $1 '),
  'braces around the value': (text) => text.replace(SECRET, `{${SECRET}}`),
  ...Object.fromEntries(
    [',', ', x', ': ', ' #', '}', ']', '\n'].map((mark) => [
      `${JSON.stringify(mark)} inside the value`,
      (text) => text.replace(SECRET, HEAD + mark + TAIL),
    ]),
  ),
}

function errorOf(read: () => unknown): Error | undefined {
  try {
    read()
  } catch (error) {
    assert.equal(error.code, 'config', error.stack)
    return error
  }
  return undefined
}

describe('a config error shows no part of a secret after a typo', () => {
  const texts = secretOptions.flatMap((path) =>
    ['block', 'flow'].map((collectionStyle) =>
      stringify(configWithSecret(path, SECRET), { collectionStyle, lineWidth: 0 }),
    ),
  )
  for (const [name, mistype] of Object.entries(TYPOS)) {
    it(name, () => {
      const errors = texts.flatMap(
        (text) => errorOf(() => parseConfig(parseYaml(mistype(text), origin.file), origin)) ?? [],
      )
      // Lambda logs the fields of an error too.
      for (const error of errors) requireHidden(inspect(error, { depth: null }), [SECRET], 'the error')
      assert.ok(errors.length > 0, 'no config was refused')
    })
  }

  it('and still says where the typo is, and what it probably is', () => {
    const text = `distribution:\n  beam: { mode: controller, cookie:${SECRET} }\ntopologies: { web: { sources: [none] } }`
    const { message } = errorOf(() => parseConfig(parseYaml(text, origin.file), origin))
    assert.match(message, /line 2, column 29: distribution\.beam: .*did you mean cookie\? .*no space after the colon/)
  })
})

describe('rollcall config shows no secret that a typo has made part of a key', () => {
  const configOf = (source: string) => parseYaml(`topologies: { web: { sources: [${source}] } }`, origin.file)

  it('in the options of a plugin, which accepts any key', () => {
    const shown = resolveConfig(configOf(`./hosts.mjs: { token:${SECRET} }`), origin)
    requireHidden(JSON.stringify(shown), [SECRET], 'the config')
  })

  it('with --json', () => {
    const error = errorOf(() => configForFunction(configOf(`http: { headers: { X-Api-Key:${SECRET} } }`), origin.file))
    requireHidden(inspect(error), [SECRET], 'the error')
    assert.match(error.message, /plain text/)
  })
})
