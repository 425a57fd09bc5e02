import assert from 'node:assert/strict'
import { mkdtemp, realpath, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { parseYaml } from '../../../agent/config/yaml.ts'
import { openSource } from '../../../agent/plugins/open.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { createFakeLog } from '../../support/fakes.ts'
import {
  PLUGIN,
  PLUGIN_SPECIFIERS,
  writePackage,
  writePluginPackages,
  writeTree,
} from '../../support/plugin-packages.ts'

const NODE = 'app@10.0.0.1'
const { signal } = new AbortController()
const configOf = (source: object) => ({ topologies: { web: { sources: [source] } } })

describe('a plugin in an npm package', () => {
  let top: string
  let directory: string
  before(async () => {
    top = await realpath(await mkdtemp(join(tmpdir(), 'rollcall-packages-')))
    directory = await writePluginPackages(top)
  })
  after(() => rm(top, { recursive: true }))

  async function look(name: string, file = join(directory, 'rollcall.yaml')) {
    const { web } = parseConfig(configOf({ [name]: { nodes: [NODE] } }), { file, env: {} }).topologies
    const options = { topology: 'web', intervalMs: 5_000, log: createFakeLog() }
    const { source, members } = await (await openSource(web?.sources[0] ?? assert.fail(), options)).look(signal)
    return [source, members?.map(({ node }) => node)]
  }

  async function problemOf(name: string): Promise<string> {
    const error = await look(name).then(
      () => assert.fail(`${name} was loaded`),
      (error) => error,
    )
    assert.equal(error.code, 'config', error.stack)
    return error.message.replace(/^.*?sources\[0\]\S+: /, '')
  }

  for (const name of PLUGIN_SPECIFIERS) {
    it(`lists nodes under its name: ${name}`, async () => {
      assert.deepEqual(await look(name), [name, [NODE]])
    })
  }

  it('is found from a config whose path is relative', async () => {
    const file = relative('.', join(directory, 'rollcall.yaml'))
    assert.deepEqual(await look('rollcall-commonjs', file), ['rollcall-commonjs', [NODE]])
  })

  it('is not taken from the packages of rollcall itself or of the working directory', async () => {
    assert.match(await problemOf('@hono/node-server'), /^the package @hono\/node-server is not installed/)
  })

  it('gets the directory and the command if it is not installed, without the subpath', async () => {
    for (const [specifier, name] of [
      ['@acme/absent/nomad', '@acme/absent'],
      ['rollcall-absent/nomad', 'rollcall-absent'],
    ] as const) {
      assert.equal(
        await problemOf(specifier),
        `the package ${name} is not installed in ${directory} or a parent directory. Run npm install ${name} in that directory`,
      )
    }
  })

  it('is not recommended for installation if a file of that name was meant', async () => {
    await writeTree(directory, { 'rollcall-mine.mjs': `export default ${PLUGIN}` })
    assert.match(await problemOf('rollcall-mine.mjs'), /parent directory\. For the file, write \.\/rollcall-mine\.mjs$/)
  })

  it('counts as installed if one of its own dependencies is missing', async () => {
    await writePackage(directory, 'rollcall-needy', { manifest: { main: 'a.mjs' }, 'a.mjs': "import 'left-out'" })
    assert.match(
      await problemOf('rollcall-needy'),
      /^the package is installed, but importing it failed: Cannot find package 'left-out'/,
    )
  })

  it('counts as installed if the subpath or the main file is missing, also in a parent directory', async () => {
    await writePackage(top, 'rollcall-unbuilt', { manifest: { exports: './dist/index.js' } })
    assert.match(await problemOf('rollcall-unbuilt'), /is installed, but .*: Cannot find module .*dist\/index\.js'$/)
    assert.match(
      await problemOf('@acme/dual/other'),
      /is installed, but .*: Package subpath '\.\/other' is not defined/,
    )
  })

  it('is told to be compiled if it is TypeScript', async () => {
    await writePackage(directory, 'rollcall-typed', { manifest: { exports: './a.ts' }, 'a.ts': 'export default 1' })
    assert.match(
      await problemOf('rollcall-typed'),
      /its entry point is TypeScript\. Publish it compiled to JavaScript$/,
    )
  })
})

describe('the name of a plugin package', () => {
  const parse = (source: object) => () => parseConfig(configOf(source), { file: 'rollcall.yaml', env: {} })

  it('is @scope/… or rollcall-…: any other name is an unknown source, and imports nothing', () => {
    const others = ['nomad', 'rollcall', 'rollcall-', 'my-rollcall-x', '@acme', '@acme/', 'node:fs', 'rollcall-x@1']
    for (const name of [
      ...others,
      'rollcall-x/../yaml',
      '@acme/../yaml',
      '@acme/x/%2e%2e/y',
      'data:text/javascript,',
    ]) {
      assert.throws(parse({ [name]: {} }), { code: 'config', message: /: unknown source / }, name)
    }
  })

  it('is explained to somebody who wrote another package name, but not for a typo', () => {
    for (const name of ['acme/nomad', 'nomad-plugin', '@acme/nomad@1.0.0']) {
      assert.throws(parse({ [name]: {} }), { message: /an npm package named @scope\/name or rollcall-name/ }, name)
    }
    assert.throws(parse({ 'cloud-map': {} }), { message: /did you mean "?cloudmap"?\?/i })
  })

  it('needs a map of options', () => {
    assert.throws(parse({ 'rollcall-nomad': 5 }), { message: /rollcall-nomad: a plugin needs .* a map of options/ })
  })

  it('needs quotes in YAML if it has a scope, and the message says so without quoting the file', () => {
    for (const sources of [
      '\n      - @canary/x: { a: 1 }',
      '\n      - @canary/x:\n          a: 1',
      ' [{ @canary/x: {} }]',
    ]) {
      assert.throws(() => parseYaml(`topologies:\n  web:\n    sources:${sources}\n`, 'rollcall.yaml'), {
        message: /^(?!.*canary).*line [34], column \d+: .*YAML reserves @.*quotes/,
      })
    }
  })
})
