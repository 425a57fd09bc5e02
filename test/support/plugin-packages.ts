import { mkdir, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'

/** The code of a plugin object that lists its option `nodes`. */
export const PLUGIN = '{ look: ({ nodes }) => nodes }'

const ESM = `export default ${PLUGIN}`
const COMPILED = '"use strict";\nObject.defineProperty(exports, "__esModule", { value: true });\n'
const WRONG = 'throw new Error("the wrong entry point")'
const PNPM = 'node_modules/.pnpm/rollcall-pnpm@1.0.0/node_modules'

/** Writes files under a directory, with the directories that they need. An object is written as JSON. */
export async function writeTree(directory: string, files: Readonly<Record<string, string | object>>): Promise<void> {
  for (const [name, content] of Object.entries(files)) {
    await mkdir(dirname(join(directory, name)), { recursive: true })
    await writeFile(join(directory, name), typeof content === 'string' ? content : JSON.stringify(content))
  }
}

/** Writes a package into the node_modules of a directory. */
export function writePackage(
  directory: string,
  name: string,
  { manifest = {}, ...files }: Readonly<Record<string, string | object>>,
): Promise<void> {
  return writeTree(join(directory, 'node_modules', name), {
    'package.json': { name, ...(manifest as object) },
    ...files,
  })
}

const PACKAGES = {
  '@acme/import-only': { manifest: { type: 'module', exports: { '.': { import: './a.js' } } }, 'a.js': ESM },
  '@acme/require-only': { manifest: { exports: { require: './a.js' } }, 'a.js': `module.exports = ${PLUGIN}` },
  '@acme/dual': { manifest: { exports: { require: './a.cjs', import: './a.mjs' } }, 'a.cjs': WRONG, 'a.mjs': ESM },
  'rollcall-commonjs': { 'index.js': `module.exports = ${PLUGIN}` },
  'rollcall-main': { manifest: { main: 'lib/a' }, 'lib/a.js': `module.exports = () => (${PLUGIN})` },
  'rollcall-compiled': { 'index.js': `${COMPILED}exports.default = ${PLUGIN};` },
  'rollcall-compiled-named': { 'index.js': `${COMPILED}exports.source = () => (${PLUGIN});` },
}

/** The names by which a config refers to the packages of {@link writePluginPackages}. */
export const PLUGIN_SPECIFIERS = [
  ...Object.keys(PACKAGES),
  '@acme/many/nomad',
  'rollcall-legacy/lib/nomad',
  'rollcall-pnpm',
  'rollcall-in-parent',
]

/** Installs one plugin in each form in which people publish and install packages. Returns the directory for the config, which is below `top`. */
export async function writePluginPackages(top: string): Promise<string> {
  const directory = join(top, 'my config')
  for (const [name, files] of Object.entries(PACKAGES)) await writePackage(directory, name, files)
  await writePackage(directory, '@acme/many', { manifest: { exports: { './*': './lib/*.mjs' } }, 'lib/nomad.mjs': ESM })
  await writePackage(directory, 'rollcall-legacy', { 'lib/nomad.js': `module.exports = ${PLUGIN}` })
  await writePackage(top, 'rollcall-in-parent', { manifest: { main: 'a.mjs' }, 'a.mjs': ESM })
  // pnpm puts the dependencies of a package beside its real directory, where nothing else finds them.
  const store = dirname(join(directory, PNPM))
  await writePackage(store, 'helper', { manifest: { exports: './a.mjs' }, 'a.mjs': ESM })
  await writePackage(store, 'rollcall-pnpm', {
    manifest: { exports: './a.mjs' },
    'a.mjs': "export { default } from 'helper'",
  })
  await symlink(join(directory, PNPM, 'rollcall-pnpm'), join(directory, 'node_modules/rollcall-pnpm'))
  return directory
}
