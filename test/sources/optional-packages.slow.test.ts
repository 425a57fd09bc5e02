import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'

const LOADERS = ['cloudmap', 'dynamodb', 'ec2', 'postgres'].map(
  (name) => `export * from './sources/optional/${name}.ts'`,
)
const ROOT = join(import.meta.dirname, '../..')
const OPTIONS = {
  absWorkingDir: ROOT,
  stdin: { contents: LOADERS.join('\n'), resolveDir: ROOT },
  bundle: true,
  format: 'esm' as const,
  packages: 'external' as const,
}

test('a bundle of the sources loads only the named parts of each optional package', async () => {
  const { metafile } = await build({ ...OPTIONS, write: false, metafile: true })
  const lazy = Object.values(metafile.inputs)
    .flatMap(({ imports }) => imports)
    .filter(({ kind }) => kind === 'dynamic-import')
  assert.equal(lazy.length, 4)
  for (const { path } of lazy) assert.match(path, /^sources\/.*client\.ts$/)
})

test('a missing package is named with its command, and a broken one keeps its own error', async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-optional-'))
  t.after(() => rm(directory, { recursive: true }))
  const [outfile, broken] = [join(directory, 'packages.mjs'), join(directory, 'broken.mjs')]
  await writeFile(broken, "throw new Error('broken')")
  await build({ ...OPTIONS, outfile, tsconfigRaw: '{}', alias: { '@aws-sdk/client-ec2': broken } })
  const packages = await import(pathToFileURL(outfile).href)
  await assert.rejects(packages.loadPostgres('registry'), { code: 'no_package', message: /npm install pg / })
  await assert.rejects(packages.loadDynamodb(), { code: 'no_package', message: /install @aws-sdk\/client-dynamodb / })
  await assert.rejects(packages.loadEc2(), { message: 'broken' })
})
