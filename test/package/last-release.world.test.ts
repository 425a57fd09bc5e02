// A program or a config that follows the docs of the last release must keep working. Those docs come from git.
import assert from 'node:assert/strict'
import { globSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { build } from 'esbuild'
import { parseYaml } from '../../agent/config/yaml.ts'
import { parseConfig } from '../../core/config/config.ts'
import { commandLines } from '../cli/command-lines.ts'
import { missingTools } from '../peers/javascript/tools.ts'
import { configsIn, exampleEnv, PLACEHOLDER, readDocument, sectionOf } from '../support/documents.ts'
import { LAST_RELEASE, missingCommit, unpackTree } from '../support/released-source.ts'
import { assertCompiles, linkPackages, programsIn } from './compile.ts'
import { installPackage } from './installed.ts'

// The programs that a deliberate change breaks, each with words from its row in the changelog.
const BROKEN = {}
const FLAG = /--[\w-]+/g
const env = {
  ...exampleEnv,
  NODE: 'app@10.0.0.5',
  POD_NAME: 'rollcall-0',
  INVENTORY_URL: 'http://inventory.test',
  ROLLCALL_URL: 'http://function.test',
}

const installed = await installPackage(dirname(process.execPath))
after(installed.remove)

describe(`the docs of ${LAST_RELEASE.version}`, {
  skip: installed.missing || missingTools() || missingCommit(),
}, () => {
  const root = join(installed.directory, 'released')
  const read = (path) => readFileSync(join(root, path), 'utf8')
  const filesOf = (...patterns) => globSync(patterns, { cwd: root }).map((path) => ({ path, text: read(path) }))
  const pages = () => filesOf('*.md', '{docs,examples,infra,clients}/**/*.md')
  const examples = (pattern) =>
    Object.fromEntries(filesOf(`examples/*/${pattern}`).map(({ path, text }) => [path, text]))
  const typescript = () => ({
    ...programsIn(pages(), 'm?[jt]s|javascript|typescript', 'ts'),
    ...examples('*.{ts,mts}'),
  })

  before(async () => {
    const paths = ['README.md', 'SECURITY.md', 'rollcall.yaml', 'docs', 'examples', 'infra', 'clients/erlang']
    mkdirSync(root)
    unpackTree(root, paths)
    await linkPackages(installed)
  })

  it('have TypeScript programs that compile, but for the deliberate breaks', async () => {
    const kept = Object.entries(typescript()).filter(([name]) => !(name in BROKEN))
    await assertCompiles(installed, Object.fromEntries(kept), ['--allowImportingTsExtensions'])
  })

  it('have JavaScript programs that compile', async () => {
    await assertCompiles(installed, programsIn(pages(), 'm?js|javascript', 'js'))
  })

  it('have JavaScript examples whose imports exist', async () => {
    const entryPoints = Object.keys(examples('*.js'))
    assert.ok(entryPoints.length > 3, entryPoints.join())
    const options = { absWorkingDir: root, platform: 'node', format: 'esm', outdir: 'bundles', write: false }
    await build({ ...options, entryPoints, bundle: true, external: ['@aws-sdk/*', 'pg'] })
  })

  it('have an upgrade step in the changelog for each deliberate break', async () => {
    const [, steps] = (await readDocument('CHANGELOG.md')).split(`\n### Upgrade from ${LAST_RELEASE.version}\n`)
    const rows = steps.split('\n#')[0].split('\n')
    for (const [name, words] of Object.entries(BROKEN)) {
      assert.ok(name in typescript(), `${name} is not in the last release`)
      assert.ok(
        rows.some((row) => row.startsWith('|') && row.includes(words)),
        name,
      )
    }
  })

  it('have configs that load', () => {
    const files = filesOf('rollcall.yaml', 'examples/*/*.yaml', 'infra/**/rollcall.yaml').map(({ path, text }) => ({
      path,
      raw: parseYaml(text.replaceAll(PLACEHOLDER, 'a1'.repeat(32)), path),
    }))
    const configs = [...pages().flatMap(configsIn), ...files]
    assert.ok(configs.length > 20, `${configs.length} configs`)
    for (const { path, raw } of configs) parseConfig(raw, { file: path, env })
  })

  it('name only exports that their entry still has', async () => {
    const [released, today] = [read('docs/reference/exports.md'), await readDocument('docs/reference/exports.md')]
    const entries = Array.from(released.matchAll(/^## (.+)$/gm), ([, entry]) => entry)
    assert.ok(entries.length > 10, entries.join())
    for (const entry of entries)
      assert.deepEqual([...exportsIn(released, entry).difference(exportsIn(today, entry))], [])
  })

  it('name only flags that the command still has', async () => {
    const firstCells = read('docs/reference/cli.md').match(/^\| `-[^|]+/gm)
    const documented = new Set(firstCells.join().match(FLAG))
    assert.ok(documented.size > 10, [...documented].join())
    const known = new Set(['--help', ...(await commandLines()).join().match(FLAG)])
    assert.deepEqual([...documented.difference(known)], [])
  })

  it('call only functions that the Erlang client still exports', async () => {
    const texts = [...pages(), ...filesOf('examples/**/*.{ex,exs,sh}')].map(({ text }) => text)
    const called = new Set(texts.join('\n').match(/(?<=:rollcall\.|\brollcall:)\w+(?=\()/g))
    const source = await readDocument('clients/erlang/rollcall/src/rollcall.erl')
    const exported = new Set(
      source
        .match(/^-export\(.*?\)/gms)
        .join()
        .match(/\w+(?=\/\d)/g),
    )
    assert.ok(called.size > 2, [...called].join())
    assert.deepEqual([...called.difference(exported)], [])
  })
})

/** The names in an entry's section of exports.md. A function's line goes on with its description. */
function exportsIn(page, entry) {
  const lists = sectionOf(page, entry).replaceAll(/(?<=^- `[\w()]+`):.*/gm, '')
  return new Set(lists.match(/(?<=`)\w+(?=(\(\))?`)/g))
}
