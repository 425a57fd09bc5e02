import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { packDirectory } from '../../../cli/init/package-archive.ts'
import { directoryWith } from '../set-up.ts'

const MANIFEST = { name: 'rollcall', bin: { rollcall: 'dist/agent/cli.js' }, files: ['dist', 'docs', 'LICENSE'] }
const LONG_PATH = `docs/${'deep/'.repeat(20)}é.md`
const PACKAGE = {
  'package.json': JSON.stringify({ ...MANIFEST, scripts: { prepack: 'rm -r dist' }, devDependencies: { a: '1' } }),
  'dist/agent/cli.js': '#!'.padEnd(512, 'x'),
  'dist/core/index.js': '',
  [LONG_PATH]: 'long',
  LICENSE: 'MIT',
}

async function pack(t: TestContext, files: Record<string, string>, modified = 0) {
  const root = await directoryWith(t, files)
  for (const name of Object.keys(files)) await utimes(join(root, name), modified, modified)
  return packDirectory(root, root)
}

test('tar reads the published files from the archive, and a package.json without scripts', async (t) => {
  const { bytes: input } = await pack(t, { ...PACKAGE, 'node_modules/.bin/a': '', 'docs/.swp': '', '.env': 'secret' })
  const tar = (...args: string[]) => execFileSync('tar', ['-zf', '-', ...args], { input, encoding: 'utf8' })
  assert.equal(tar('-t').trim().split('\n').length, Object.keys(PACKAGE).length)
  assert.deepEqual(JSON.parse(tar('-xO', 'package/package.json')), MANIFEST)
  for (const [name, text] of Object.entries(PACKAGE).slice(1)) assert.equal(tar('-xO', `package/${name}`), text)
  assert.match(tar('-tv', 'package/dist/agent/cli.js'), /^-rwxr-xr-x/)
})

test('the name of the archive changes with its content, and with nothing else', async (t) => {
  const { file, tag } = await pack(t, PACKAGE)
  assert.match(tag, /^\d+\.\d+\.\d+(-[\w.]+)?-[0-9a-f]{12}$/)
  assert.equal(file, `rollcall-${tag}.tgz`)
  assert.equal((await pack(t, PACKAGE, 1_000)).file, file)
  assert.notEqual((await pack(t, { ...PACKAGE, 'dist/core/index.js': ';' })).file, file)
})

test('a package that was published under a scope gives the same archive', async (t) => {
  const scoped = { ...PACKAGE, 'package.json': JSON.stringify({ ...MANIFEST, name: '@acme/rollcall' }) }
  assert.equal((await pack(t, scoped)).file, (await pack(t, PACKAGE)).file)
})

test('a copy of the command without the libraries gives no archive', async (t) => {
  const { 'dist/core/index.js': _library, ...command } = PACKAGE
  assert.equal((await pack(t, command)).bytes, undefined)
})
