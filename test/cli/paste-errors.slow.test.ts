import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { TEXTS as DESCRIPTIONS } from '../../cli/config/schema-texts.ts'
import { parseConfig } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import { exampleAt, exampleOf, HTTP_KINDS } from '../support/source-examples.ts'
import { textOptions } from './text-options.ts'

type PlainMap = Record<string, unknown>
type Path = readonly (string | number)[]

const url = 'https://api.test'
const database = 'postgres://me:secret@db.test/app'
const sha256 = 'a1'.repeat(32)
const program = ['run', 'it']

// A string that an option takes, by the end of its path.
const TEXTS: readonly (readonly [RegExp, string])[] = [
  [/(postgres|registry)\.url$/, database],
  [/url$|endpoint$|server$|^cors/, url],
  [/until$/, '2027-03-31'],
  [/http\.(host|node|id)$/, '{name}@{ip}'],
  [/node$|beam\.(name|boot)$|nodes\.1$/, 'b@10.0.0.2'],
  [/port$/, '4370'],
  [/agent\.listen$/, '127.0.0.1:8788'],
  [/sha256$/, sha256],
  [/group$/, '239.0.0.2'],
  [/bind$/, '10.0.0.2'],
  [/region$/, 'eu-west-1'],
  [/sources\.1$/, 'none'],
  [/(timeout|ttl|interval|heartbeat|policy\.\w+)$/, '10s'],
  [/channel$/, 'shop'],
  [/./, 'web-of-the-shop-2'],
]
// What an option needs beside it that the example of its source lacks, by its path.
const BESIDE: readonly (readonly [RegExp, PlainMap])[] = [
  [/dns|kubernetes/, { server: url }],
  [/function\.tokenFile/, { token: undefined }],
  [/http\.node/, { host: undefined }],
  [/http\.token/, { token: { url } }],
  [/registry\.(table|region|endpoint)/, { store: 'dynamodb', table: 'leases' }],
  [/registry\.(url|caFile)/, { store: 'postgres', url: database }],
  [/nodes\.1\./, { nodes: ['a@h', { node: 'b@h' }] }],
  [/nodes\.1\.address/, { nodes: ['a@h', { node: 'b@h', address: { host: 'h', port: 1 } }] }],
]
// Other programs use these values too, so they must be kept byte for byte.
const EXACT = /cookie$|gossip\.secret$|\.meta\.|^distribution\.\w+\.(connect|disconnect|list)\.|exec\.command\./

/** Sets the value at a path, and makes the maps and lists on the way. A list gets a first entry too. */
function put(target: PlainMap, [key = '', ...rest]: Path, value: unknown): void {
  if (key === 1) target[0] ??= typeof value === 'string' && rest.length === 0 ? 'first' : { ...(target[1] as PlainMap) }
  if (rest.length === 0) target[key] = value
  else {
    if (typeof target[key] !== 'object') target[key] = typeof rest[0] === 'number' ? [] : {}
    put(target[key] as PlainMap, rest, value)
  }
}

/** The options of a source in which the option `name` can be set. `caFile` needs an https:// URL. */
function optionsBeside(kind: string, name: string): PlainMap {
  const example = HTTP_KINDS.includes(kind) ? exampleAt(kind, url) : exampleOf(kind)
  const beside = BESIDE.flatMap(([form, options]) => (form.test(name) ? options : []))
  return JSON.parse(JSON.stringify(Object.assign(example, ...beside)))
}

/** Creates a config with a string at a path of {@link textOptions}, and with all that belongs to it. */
function configWith(path: Path, text: string): PlainMap {
  const name = path.join('.')
  const [part, , list, , kind = 'none'] = path
  const sources = list === 'sources' ? ['none', { [kind]: optionsBeside(String(kind), name) }] : []
  const config: PlainMap = { topologies: { any: { sources } }, cors: [url] }
  if (name.startsWith('distribution.beam')) {
    const tls = name.includes('tls') && { tls: { ca: 'ca.pem' } }
    const mode = /listen|allow/.test(name) ? 'member' : name.endsWith('boot') ? 'controller' : 'sidecar'
    const beam = name.endsWith('cookieFile') ? { mode: 'controller' } : { mode, cookie: 'c'.repeat(20), ...tls }
    config['distribution'] = { beam }
  }
  if (name.startsWith('distribution.exec')) {
    config['distribution'] = { exec: { connect: [...program], disconnect: [...program], list: [...program] } }
  }
  if (part === 'auth')
    config['auth'] = [
      { name: 'ci', sha256 },
      { name: 'agents', sha256 },
    ]
  put(config, path, text)
  return config
}

/** Reads the config without its warnings, or gives the message of its error or of its warning about a template. */
function read(raw: PlainMap, env = {}): unknown {
  try {
    const { warnings, ...config } = parseConfig(raw, { file: 'rollcall.yaml', env })
    return warnings?.find(({ code }) => code === 'unfilled_template')?.message ?? config
  } catch (error) {
    assert.ok(error instanceof RollcallError, String(error))
    return error.message
  }
}

// What was written in place of a string, and how a message names it.
const PASTE_ERRORS: Readonly<Record<string, readonly [(text: string) => string, RegExp]>> = {
  'a zero-width space at the start': [(text) => `\u200b${text}`, /a zero-width space/],
  'a no-break space at the end': [(text) => `${text}\u00a0`, /a no-break space/],
  'a direction mark inside': [(text) => `${text.slice(0, 3)}\u200e${text.slice(3)}`, /a direction mark/],
  'typographic quotes': [(text) => `“${text}”`, /a typographic quote/],
  'a line break at the end': [(text) => `${text}\n`, /a line break/],
  'a variable without braces': [() => '$NAME', /a variable without braces/],
  'a template': [() => '{{ .Values.name }}', /an unfilled template/],
}

describe('a value with a paste error', () => {
  const options = textOptions().map((path) => {
    const name = path.join('.')
    const usual = TEXTS.find(([form]) => form.test(name))?.[1] ?? ''
    // So a new option needs no line here: it takes the example in its description, or the text of another option.
    const key = name.replace(/^topologies\.any\.sources\.1\.|\.(any|1)\b/g, '')
    const [, example = usual] = / like (\S+?)[,.]?(?: |$)/.exec(DESCRIPTIONS[key] ?? '') ?? []
    const texts = [usual, example, ...TEXTS.map(([, text]) => text)]
    return { path, name, text: texts.find((text) => typeof read(configWith(path, text)) !== 'string') ?? usual }
  })

  it('has a valid counterpart for each string option', () => {
    const wrong = options.flatMap(({ path, name, text }) => {
      const found = read(configWith(path, text))
      return typeof found === 'string' ? `${name}: ${found}` : []
    })
    assert.deepEqual(wrong, [], `Add what these options need to BESIDE: ${wrong.join('; ')}`)
    assert.ok(options.length > 150)
  })

  /**
   * Lists the options where a paste error is neither repaired nor reported. In those that match `exact` the text must stay as it is. `write` gives what is
   * written in place of a string, and the value of `${NAME}`.
   */
  function silentlyAccepted(
    write: (text: string) => { readonly written: string; readonly value?: string },
    { named, exact = EXACT }: { readonly named: RegExp; readonly exact?: RegExp },
  ): string[] {
    return options.flatMap(({ path, name, text }) => {
      const { written, value = written } = write(text)
      const found = read(configWith(path, written), { NAME: value })
      if (typeof found === 'string') return named.test(found) ? [] : `${name}: ${found}`
      const isRight = exact.test(name)
        ? JSON.stringify(found).includes(JSON.stringify(value))
        : isDeepStrictEqual(found, read(configWith(path, text)))
      return isRight ? [] : `${name}: ${JSON.stringify(found)}`
    })
  }

  for (const [what, [corrupt, named]] of Object.entries(PASTE_ERRORS)) {
    it(`is repaired or reported in each option: ${what}`, () => {
      assert.deepEqual(
        silentlyAccepted((text) => ({ written: corrupt(text) }), { named }),
        [],
      )
    })
  }

  it('is repaired in a variable with the quotes that docker run --env-file keeps', () => {
    const write = (text: string) => ({ written: '${NAME}', value: `"${text}"` })
    assert.deepEqual(silentlyAccepted(write, { named: /never/ }), [])
  })

  it('is repaired in a variable with the line break of echo, which stays only in a cookie and in the secret of gossip', () => {
    const write = (text: string) => ({ written: '${NAME}', value: `${text}\n` })
    assert.deepEqual(silentlyAccepted(write, { named: /never/, exact: /cookie$|gossip\.secret$/ }), [])
  })
})
