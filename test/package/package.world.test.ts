import assert from 'node:assert/strict'
import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import manifest from '../../package.json' with { type: 'json' }
import { ASSETS } from '../../runtime/page/assets.ts'
import { assertBelowCeiling } from '../support/bundle-ceilings.ts'
import { headingsOf } from '../support/documents.ts'
import { checkFirstSteps } from './command.ts'
import { commandOf, installPackage } from './installed.ts'
import { checkLibrary, checkTypes, writeConsumer } from './library.ts'
import { oldestNode, promisedNodes } from './nodes.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

// everywhere.world.test.ts runs the tests with the other versions.
const oldest = oldestNode()
const [, node] = promisedNodes()
const installed = await installPackage((oldest.missing ? node : oldest).bin)
const { directory, root, size, missing, remove } = installed
after(remove)

/** The files of the installed package, relative to its directory. */
async function filesOf(): Promise<string[]> {
  const entries = await readdir(root, { recursive: true, withFileTypes: true })
  const files = entries.filter((entry) => entry.isFile())
  return files.map(({ parentPath, name }) => join(parentPath, name).slice(root.length + 1))
}

/** The imports of a file of the package, including lazy ones. In minified code, some other strings match too. */
async function importsOf(file: string): Promise<string[]> {
  // The examples in JSDoc comments have imports too.
  const code = (await readFile(join(root, file), 'utf8')).replaceAll(/^\s*\* .*$/gm, '')
  return [...code.matchAll(/\b(?:from|import\s*\(?|require\()\s*["']([\w@./:-]+)["']/g)].map(([, path = '']) => path)
}

/** `file` and all files of the package that it imports, directly or indirectly. In a declaration, `./a.ts` means `a.d.ts`. */
async function reached(file: string, seen = new Set<string>()): Promise<Set<string>> {
  if (seen.has(file)) return seen
  seen.add(file)
  // Two declarations import the program's own Hono and zod, from outside the package.
  const isInside = (path) => path.startsWith('.') && !join(file, '..', path).startsWith('..')
  const paths = (await importsOf(file)).filter(isInside)
  for (const path of paths) {
    await reached(join(file, '..', file.endsWith('.d.ts') ? path.replace(/\.ts$/, '.d.ts') : path), seen)
  }
  return seen
}

/** A module's code, its declarations and its CommonJS build count together, even if only one of them is imported. */
function moduleOf(file: string): string {
  return file.replace(/(\.d)?\.[jt]s$/, '').replace('dist/commonjs/', 'dist/')
}

/** The size in bytes of a program that imports `names` from `rollcall/core`, bundled and minified. */
async function bytesOf(names: string): Promise<number> {
  const { outputFiles } = await build({
    stdin: { contents: `export { ${names} } from 'rollcall/core'`, resolveDir: directory },
    bundle: true,
    minify: true,
    write: false,
    format: 'esm',
  })
  return outputFiles[0]?.contents.length ?? 0
}

describe('the packed package', { skip: missing }, () => {
  before(() => writeConsumer(installed))

  const pathsIn = (target) => (typeof target === 'string' ? target : Object.values(target).flatMap(pathsIn))
  const entries = pathsIn(manifest.exports)
  const start = [...entries, manifest.bin.rollcall].map((path) => join(path))

  it('contains what its entries and its command need, and nothing else', async () => {
    const reachable = new Set<string>()
    for (const file of start) await reached(file, reachable)
    const assets = Object.keys(ASSETS).map((path) => `dist/functions/public${path}`)
    const others = ['dist/agent/THIRD-PARTY-NOTICES', 'dist/commonjs/package.json', 'LICENSE', 'package.json']
    // The bundle.ts that `init lambda` writes uses these instead of the whole AWS clients.
    const parts = ['cloudmap', 'dynamodb', 'ec2'].map((name) => `dist/sources/bundle-stubs/${name}-client.js`)
    // `createApp` imports this one where a bundler cannot see it.
    parts.push('dist/functions/hosts/library/unbundled.js')
    for (const file of parts) await reached(file, reachable)
    const expected = new Set([...reachable, ...assets, ...others].map(moduleOf))
    const files = (await filesOf()).filter((file) => !/^(docs|clients|examples|infra)\/|\.md$/.test(file))
    assert.deepEqual([...new Set(files.map(moduleOf))].toSorted(), [...expected].toSorted())
  })

  it('has no build output of an example', async () => {
    assert.deepEqual(
      (await filesOf()).filter((file) => /^examples\/.*(_build|node_modules)/.test(file)),
      [],
    )
  })

  it('has documents whose links point to files in it, so that a registry can show them', async () => {
    const documents = (await filesOf()).filter((file) => file.endsWith('.md'))
    assert.ok(documents.includes('README.md') && documents.includes('docs/guides/javascript-node.md'))
    const links = await Promise.all(
      documents.map(async (document) =>
        [...(await readFile(join(root, document), 'utf8')).matchAll(/\]\(([^)\s]+)\)/g)].map(([, link = '']) => {
          const [path = '', heading] = link.split('#')
          return { document, link, file: path === '' ? document : join(document, '..', path), heading }
        }),
      ),
    )
    const inside = links.flat().filter(({ link }) => !link.startsWith('https://'))
    assert.ok(inside.length > 5, `${inside.length} links`)
    for (const { document, link, file, heading } of inside) {
      const text = await readFile(join(root, file), 'utf8').catch(() =>
        assert.fail(`${document}: ${link} is a broken link`),
      )
      if (heading !== undefined) assert.ok(headingsOf(text).includes(heading), `${document}: ${link} has no heading`)
    }
  })

  it('adds only the used code to a bundle: isNodeName costs less than a tenth of plan', async () => {
    const [name, decision] = [await bytesOf('isNodeName'), await bytesOf('plan, defaultPolicy')]
    assert.ok(name > 0 && name < decision / 10, `${name} bytes`)
  })

  it('imports only Node and its dependencies', async () => {
    // The command is a bundle without other modules, so it is skipped here.
    const modules = (await filesOf()).filter(
      (file) => /^dist\/.*\.[jt]s$/.test(file) && !/agent\/(cli|chunks\/.*)\.js$/.test(file),
    )
    const imported = (await Promise.all(modules.map(importsOf))).flat()
    const others = imported.filter((path) => !path.startsWith('.') && !path.startsWith('node:'))
    const names = new Set(others.map((path) => /^(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? path))
    assert.ok(names.has('zod'))
    const { dependencies, peerDependencies } = manifest
    assert.deepEqual(
      [...names].filter((name) => !Object.hasOwn({ ...dependencies, ...peerDependencies }, name)),
      [],
    )
  })

  it('has no AWS client: a user whose own host or agent queries AWS installs one', async () => {
    const { peerDependencies, peerDependenciesMeta } = manifest
    for (const name of Object.keys(peerDependencies)) {
      assert.deepEqual(Object.entries(peerDependenciesMeta).find(([each]) => each === name)?.[1], { optional: true })
      await assert.rejects(stat(join(directory, 'node_modules', name)), { code: 'ENOENT' })
    }
  })

  it('stays below its ceiling', (t) => assertBelowCeiling(t, 'package', size))

  it('declares the oldest tested Node.js version in engines', () => {
    assert.equal(manifest.engines.node, `>=${oldest.version.replace(/\.0\.0$/, '')}`)
  })

  describe('has declarations that pass a strict type check', () => {
    checkTypes(installed, { bin: node.bin, resolution: 'nodenext' })
  })

  describe(`on Node ${node.version}`, { skip: node.missing }, () => {
    checkLibrary(installed, node)
    checkFirstSteps(commandOf(installed, node))
  })
})

describe('the lock files', () => {
  for (const directory of [
    '',
    'test/',
    'test/peers/',
    'test/peers/javascript/',
    'test/peers/npm/',
    'test/lab/sim/',
    'infra/aws/',
  ]) {
    it(`${directory}package-lock.json has no registry URL, so that users can choose their own`, async () => {
      const { packages } = JSON.parse(await readFile(join(ROOT, `${directory}package-lock.json`), 'utf8'))
      const addresses = Object.values<{ resolved?: string }>(packages).flatMap(({ resolved }) => resolved ?? [])
      assert.deepEqual(addresses, [])
    })
  }
})
