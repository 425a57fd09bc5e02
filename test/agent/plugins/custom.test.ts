import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { openSource } from '../../../agent/plugins/open.ts'
import { loadCustomSource } from '../../../agent/plugins/custom.ts'
import { type Config, parseConfig } from '../../../core/config/config.ts'
import { RollcallError } from '../../../core/common/error.ts'
import { parseFunctionConfig } from '../../../core/config/function-config.ts'
import type { Source } from '../../../sources/source.ts'
import { sourceContract, type Fixture } from '../../contract/source-contract.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { contextOf, errorOf, nodesOf } from '../../support/observations.ts'

const [A, B] = ['app@10.0.0.1', 'app@10.0.0.2'] as const
const MINI = import.meta.resolve('zod/mini')
const signal = new AbortController().signal

let directory: string
before(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollcall-own-'))
})
after(() => rm(directory, { recursive: true }))

let count = 0

/** Writes a file next to the config, and returns its name as in the config. */
async function write(text: string, ending = 'ts'): Promise<string> {
  const name = `source-${++count}.${ending}`
  await writeFile(join(directory, name), text)
  return `./${name}`
}

function parse(path: string, options: unknown): Config {
  const raw = { topologies: { web: { sources: ['none', { [path]: options }] } } }
  return parseConfig(raw, { file: join(directory, 'rollcall.yaml'), env: { TOKEN: 'hidden' } })
}

function sourceIn({ topologies }: Config) {
  const [source] = topologies['web']?.sources ?? []
  return source ?? assert.fail('expected a source')
}

async function open(path: string, options: unknown = null) {
  const common = { topology: 'web', intervalMs: 5_000, self: A, log: createFakeLog() }
  return await openSource(sourceIn(parse(path, options)), common)
}

async function mistake(path: string, options: unknown = null): Promise<string> {
  try {
    await open(path, options)
  } catch (error) {
    assert.ok(error instanceof RollcallError, String(error))
    assert.equal(error.code, 'config')
    assert.doesNotMatch(error.message, /\n/)
    const location = `${directory}/rollcall.yaml: topologies.web.sources[1]["${path}"]`
    assert.ok(error.message.includes(location), error.message)
    return error.message.slice(error.message.indexOf(location) + location.length).replace(/^: /, '')
  }
  return assert.fail('expected a mistake, got none')
}

const TALKS = `export default {
  async look({ outcome }, { source, now }) {
    const text = 'the API at https://me:hunter2@api.test is down'
    if (outcome === 'throws') throw new Error(text)
    const why = outcome === 'failed' ? { error: { code: 'down', message: text } } : { reason: text }
    return { source, at: now(), outcome, members: [], ...why }
  },
}`

const LISTS = `export default {
  async look({ nodes }, { source, now }) {
    return { source, at: now(), outcome: 'complete', members: nodes.map((node) => ({ node, status: 'up' })) }
  },
}`

describe('a custom source', () => {
  it('shows no credentials of an address, wherever they occur', async () => {
    const path = await write(TALKS)
    for (const outcome of ['throws', 'failed', 'partial', 'complete']) {
      const observed = JSON.stringify(await (await open(path, { outcome })).look(signal))
      assert.match(observed, /the API at https:\/\/…@api\.test is down/)
      assert.doesNotMatch(observed, /hunter2/)
    }
  })

  it('shows no secret of its options in the reason of an observation', async () => {
    const path = await write(
      TALKS.replace('{ outcome }', '{ outcome, token }').replace(/'the API.*'/, '`refused ${token}`'),
    )
    const observed = await (await open(path, { outcome: 'partial', token: 'hunter2' })).look(signal)
    assert.equal(observed.outcome === 'partial' && observed.reason, 'refused ***')
  })

  it('is a file beside the config, in TypeScript or JavaScript, and has its path or its name as id', async () => {
    for (const ending of ['ts', 'js', 'mjs']) {
      const path = await write(LISTS, ending)
      const source = await open(path, { nodes: [A, B] })
      assert.equal(source.id, path)
      const { outcome, members } = await source.look(signal)
      assert.deepEqual([outcome, members?.map(({ node }) => node)], ['complete', [A, B]])
      assert.equal((await open(path, { nodes: [], name: 'mine' })).id, 'mine')
    }
  })

  it('may be a named export, or a function that gives a new source for each entry', async () => {
    const named = await open(await write(LISTS.replace('export default', 'export const source =')), { nodes: [A] })
    assert.equal((await named.look(signal)).outcome, 'complete')
    const text = `export default async () => {
      let looks = 0
      return { look: async (_options, { source, now }) => ({ source, at: now(), outcome: 'complete', members: [{ node: \`n\${++looks}@h\`, status: 'up' }] }) }
    }`
    const path = await write(text)
    const [one, other] = [await open(path), await open(path, { name: 'other' })]
    await one.look(signal)
    for (const [source, node] of [
      [one, 'n2@h'],
      [other, 'n1@h'],
    ] as const) {
      assert.equal((await source.look(signal)).members?.[0]?.node, node)
    }
  })

  it('may be used twice in a topology, with different names', async () => {
    const path = await write(LISTS)
    const raw = (second: object) => ({ topologies: { web: { sources: [{ [path]: {} }, { [path]: second }] } } })
    const origin = { file: join(directory, 'rollcall.yaml'), env: {} }
    assert.throws(() => parseConfig(raw({}), origin), /sources\[1\].*: .*\bname\b/)
    const { web } = parseConfig(raw({ name: 'second' }), origin).topologies
    assert.deepEqual(
      web?.sources.map(({ where }) => where?.path.at(-2)),
      [0, 1],
    )
  })

  it('is watched if it can be', async (t) => {
    const path = await write(`export default {
      async *watch(_options, { source, now, signal }) {
        yield { source, at: now(), outcome: 'partial', reason: 'one by one', members: ['${A}', '${B}', '${A}'].map((node) => ({ node, status: 'up' })) }
        await new Promise((resolve) => signal.addEventListener('abort', resolve))
      },
    }`)
    const ended = new AbortController()
    t.after(() => ended.abort())
    const source = await open(path)
    for await (const { members } of source.watch(ended.signal)) {
      assert.equal(members?.length, 2)
      break
    }
  })

  it('keeps the code of an error that it throws, and gets one if there is none', async () => {
    const codes = {
      "Object.assign(new Error('it is down'), { code: 'api_down' })": 'api_down',
      "Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })": 'source_threw',
      "'a word'": 'source_threw',
      undefined: 'source_threw',
    }
    for (const [thrown, code] of Object.entries(codes)) {
      const source = await open(await write(`export default { async look() { throw ${thrown} } }`))
      const observation = await source.look(signal)
      assert.equal(errorOf(observation).code, code)
    }
  })

  it('has an error of rollcall itself as it is', async () => {
    const members = "[{ node: 'no name', status: 'up' }]"
    const source = await open(
      await write(
        `export default { look: async (_, { source, now }) => ({ source, at: now(), outcome: 'complete', members: ${members} }) }`,
      ),
    )
    const observation = await source.look(signal)
    const observed = errorOf(observation)
    assert.equal(observed.code, 'bad_observation')
    assert.ok(observed.message.includes(`${source.id} returned no valid node`), observed.message)
  })

  it('may fail with members, which are checked too', async () => {
    const source = await open(
      await write(`export default {
        look: async (_options, { source, now }) =>
          ({ source, at: now(), outcome: 'failed', error: { code: 'stale', message: 'old' }, members: [{ node: '${B}', status: 'up' }, 5] })
      }`),
    )
    const observation = await source.look(signal)
    assert.deepEqual([observation.outcome, observation.members], ['failed', [{ node: B, status: 'up' }]])
  })
})

describe('a plugin that returns a plain array', () => {
  const lookAt = async (result: string) =>
    (await open(await write(`export default { look: () => ${result} }`))).look(signal)

  it('lists node names and members, which are up by default', async () => {
    const { outcome, members } = await lookAt(
      `['${B}', { node: '${A}', id: '7', status: undefined }, { node: 'c@h', status: 'leaving' }]`,
    )
    assert.equal(outcome, 'complete')
    assert.deepEqual(members, [{ ...up(A), id: '7' }, up(B), { node: 'c@h', status: 'leaving' }])
  })

  it('lists no node with an empty one', async () => {
    const { at: _at, source: _source, ...rest } = await lookAt('[]')
    assert.deepEqual(rest, { outcome: 'complete', members: [], reason: 'the plugin lists no node' })
  })

  it('gives a partial list if an entry is invalid, and fails if all are', async () => {
    const { outcome, members } = await lookAt(`['${A}', '10.0.0.2', null]`)
    assert.deepEqual([outcome, members], ['partial', [up(A)]])
    assert.match(JSON.stringify(await lookAt("['10.0.0.2']")), /"bad_observation".*no valid node.*10\.0\.0\.2/)
  })

  it('is told what to return if it returns something else', async () => {
    for (const result of ['undefined', `'${A}'`, `({ members: ['${A}'] })`]) {
      assert.match(JSON.stringify(await lookAt(result)), /"bad_observation".*Return an array of node names or members/)
    }
  })

  it('has the list dated at the start of the lookup', async () => {
    const path = await write('export default { look: (_options, { now }) => [`app@h${now()}`] }')
    const source = await loadCustomSource(sourceIn(parse(path, null)))
    let time = 0
    const context = contextOf(path, { now: () => ++time })
    const { at, members } = (await source.look?.({}, context)) ?? assert.fail()
    assert.deepEqual([at, members], [1, [up('app@h2')]])
  })

  it('may yield such arrays from its watch', async () => {
    const source = await open(await write(`export default { async *watch() { yield ['${A}']; yield [] } }`))
    const lists = (await Array.fromAsync(source.watch(signal))).map(({ outcome, members }) => [outcome, members])
    assert.deepEqual(lists, [
      ['complete', [up(A)]],
      ['complete', []],
    ])
  })
})

describe('the watch of a plugin', () => {
  it('gives a single lookup its last list, although it throws when the listening ends', async () => {
    const path = await write(`export default {
      async *watch(_options, { signal }) {
        yield ['${A}']
        if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
        signal.throwIfAborted()
      },
    }`)
    const options = { topology: 'web', intervalMs: 5_000, listenMs: 1, log: createFakeLog() }
    const { members } = await (await openSource(sourceIn(parse(path, null)), options)).look(signal)
    assert.deepEqual(members, [up(A)])
  })

  it('fails without showing a secret of its options', async () => {
    const text = 'export default { async *watch({ token }) { throw new Error(`https://me:pw@h refused ${token}`) } }'
    const source = await open(await write(text), { token: 'hunter2hunter2' })
    await assert.rejects(Array.fromAsync(source.watch(signal)), {
      code: 'source_threw',
      message: /failed: https:\/\/…@h refused \*\*\*$/,
    })
  })
})

describe('a mistake with a custom source gives one sentence', () => {
  const mistakes: [what: string, text: string, expected: RegExp][] = [
    ['no export', 'export const mine = {}', /default export.*exports: mine/],
    ['no exports', 'export {}', /default export.*exports: none/],
    ['nothing at all', '', /look or watch.* an empty map/],
    ['a throw while it loads', "throw new Error('no licence\\nmore')", /cannot load.*: no licence$/],
    ['an import that is missing', "import 'rollcall-has-no-such-thing'", /cannot load.*: Cannot find package/],
    ['no TypeScript that Node strips', 'enum A { b }', /cannot load.*enum/],
    ['a function that throws', "export default () => { throw new Error('no') }", /factory function.*: no$/],
    ['a function that gives nothing', 'export default () => {}', /look or watch.* nothing$/],
    ['another thing', 'export default 5', /look or watch.* 5$/],
    ['look of another type', "export default { look: 'ls' }", /look must be a function.* "ls"$/],
    [
      'options of another type',
      'export default { look() {}, options: { url: 1 } }',
      /parse function.* a map with url$/,
    ],
    [
      'options that it refuses',
      "export default { look() {}, options: { parse() { throw new Error('url is required') } } }",
      /rejected its options: url is required$/,
    ],
  ]
  for (const [what, text, expected] of mistakes) {
    it(what, async () => {
      assert.match(await mistake(await write(text)), expected)
    })
  }

  it('a file that is missing', async () => {
    assert.ok((await mistake('./missing.ts')).endsWith(`${directory}/missing.ts (ENOENT)`))
  })

  it('a secret of its options is not shown', async () => {
    const path = await write(
      `import * as z from '${MINI}'\nexport default { options: z.strictObject({ token: z.number() }), look() {} }`,
    )
    assert.match(await mistake(path, { token: 'hunter2' }), /^(?!.*hunter2)\.token: .*number/)
  })

  it('a secret that its own parser quotes is not shown', async () => {
    const path = await write('export default { look() {}, options: { parse({ token }) { throw new Error(token) } } }')
    assert.match(await mistake(path, { token: 'hunter2' }), /rejected its options: \*\*\*$/)
  })

  it('a value of a variable is not shown, and has the type that its option wants', async () => {
    const path = await write(
      `import * as z from '${MINI}'\n${LISTS.replace('{', '{ options: z.strictObject({ nodes: z.array(z.string()), port: z.number() }),')}`,
    )
    const raw = { topologies: { web: { sources: [{ [path]: { nodes: '${NODES}', port: '${PORT}' } }] } } }
    const opened = async (PORT: string) => {
      const origin = { file: join(directory, 'rollcall.yaml'), env: { NODES: `${A},${B}`, PORT } }
      const [source] = parseConfig(raw, origin).topologies['web']?.sources ?? []
      assert.ok(source)
      return await openSource(source, { topology: 'web', intervalMs: 5_000, log: createFakeLog() })
    }
    assert.deepEqual(nodesOf(await (await opened('4369')).look(signal)), [A, B])
    await assert.rejects(opened('hunter2'), /^(?!.*hunter2).*port: (?=.*number).*\bPORT\b/)
  })

  for (const [what, entry, expected] of [
    ['options that are not a map', { './a.ts': 5 }, /sources\[0\]\["\.\/a\.ts"\]: .*options/],
    ['a name that is not a string', { './a.ts': { name: 5 } }, /sources\[0\]\["\.\/a\.ts"\]: .*\bname\b/],
    ['two in one entry', { './a.ts': {}, './b.ts': {} }, /sources\[0\]\["\.\/a\.ts"\]: .*(one path|own list entry)/],
    ['a path without ./', { 'a.ts': {} }, /unknown source "a\.ts".* "?\.\/a\.ts/],
    ['a kind that is misspelt', { statik: { nodes: [] } }, /sources\[0\]\.statik: unknown source .*\bstatic\b/],
  ] as const) {
    it(what, () => {
      const raw = { topologies: { web: { sources: [entry] } } }
      assert.throws(() => parseConfig(raw, { file: 'rollcall.yaml', env: {} }), { code: 'config', message: expected })
    })
  }

  it('a function that should serve it refuses it, with its path', () => {
    const raw = { topologies: { web: { sources: [{ './a.ts': {} }] } } }
    assert.throws(() => parseFunctionConfig(raw, { file: 'rollcall.yaml', env: {} }), {
      code: 'config',
      message: /sources\[0\]\["\.\/a\.ts"\]: unknown source .*static, dns/,
    })
  })
})

let own: Source<unknown>

// One file for all fixtures. Its options select what it does.
const FIXTURES = `import * as z from '${MINI}'
export default {
  options: z.strictObject({ does: z.string(), entries: z.optional(z.array(z.unknown())) }),
  async look({ does, entries = [] }, { source, now, signal }) {
    if (does === 'throw') throw Object.assign(new Error('it is down'), { code: 'api_down' })
    if (does === 'hang') {
      const alive = setInterval(() => {}, 1_000)
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
      clearInterval(alive)
      throw signal.reason
    }
    if (does === 'babble') return entries[0]
    return { source, at: now(), outcome: 'complete', members: entries }
  },
}
`
const up = (node: string) => ({ node, status: 'up' })
const fixture =
  (does: string, entries: unknown[], more: Omit<Fixture, 'options'> = {}) =>
  () => ({ options: { does, entries }, ...more })

sourceContract({
  name: './source.ts',
  kind: './source.ts',
  load: () => own,
  async parse(options) {
    await writeFile(join(directory, 'fixtures.ts'), FIXTURES)
    const raw = { topologies: { web: { sources: [{ './fixtures.ts': options }] } } }
    // The file itself parses its options, before the source is used.
    own = await loadCustomSource(sourceIn(parseConfig(raw, { file: join(directory, 'rollcall.yaml'), env: {} })))
    return {}
  },
  good: { does: 'list', entries: [], name: 'mine' },
  bad: { does: 5, entries: 'all' },
  lists: fixture('list', [up(B), up(A), up(B)], { nodes: [A, B] }),
  empty: fixture('list', []),
  invalidEntries: {
    'a name without host': fixture('list', [up(A), up('app@')], { nodes: [A] }),
    'a member of a wrong type': fixture('list', [up(A), null, 5, [[]]], { nodes: [A] }),
  },
  failing: {
    'a throw': fixture('throw', [], { code: 'api_down' }),
    'a response that is none': fixture('babble', [undefined], { code: 'bad_observation' }),
    'nothing but bad entries': fixture('list', ['b', 'c'], { code: 'bad_observation' }),
  },
  hangs: async (_t: TestContext) => ({ options: { does: 'hang' }, asked: Promise.resolve() }),
})

describe('the file of a plugin', () => {
  const plugin = `{ look: () => ['${A}'] }`
  const texts = {
    cjs: `module.exports = ${plugin}`,
    cts: `module.exports = ${plugin}`,
    mts: `export default ${plugin}`,
  }
  for (const [ending, text] of Object.entries(texts)) {
    it(`may end in .${ending}`, async () => {
      const { members } = await (await open(await write(text, ending))).look(signal)
      assert.deepEqual(members, [{ node: A, status: 'up' }])
    })
  }

  it('is a mistake in the config if Node.js cannot load its extension', async () => {
    assert.match(await mistake(await write('print(1)', 'py')), /cannot load the plugin: Unknown file extension "\.py"/)
  })

  it('is a mistake in the config if it never finishes loading', async (t) => {
    const loading = Promise.withResolvers<void>()
    process.once('loading', loading.resolve)
    const path = await write("process.emit('loading'); await new Promise(() => {})", 'mjs')
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const message = mistake(path)
    await loading.promise
    t.mock.timers.tick(30_000)
    assert.match(await message, /waiting for the plugin to load/)
  })
})

it('a program that runs a plugin keeps its own handlers for uncaught errors', async () => {
  const own = () => [
    process.listeners('uncaughtException'),
    process.listeners('unhandledRejection'),
    Reflect.get(process, 'exit'),
  ]
  const before = own()
  await (await open(await write(`export default { look: () => ['${A}'] }`))).look(signal)
  assert.deepEqual(own(), before)
})
