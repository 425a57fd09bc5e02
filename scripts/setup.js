// Installs what the scripts of a clone need. This is JavaScript, because the Node.js that starts it may be unable to run TypeScript.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const ROOT = fileURLToPath(new URL('..', import.meta.url))

// For machines whose own Node.js cannot run TypeScript. npm puts node_modules/.bin first in the PATH of every script, so all of them use it.
const LOCAL_NODE_VERSION = '24.21.0'
const LOCAL_NODE = join(ROOT, 'node_modules/node/bin', process.platform === 'win32' ? 'node.exe' : 'node')
const usesLocalNode = !process.features.typescript || process.execPath === LOCAL_NODE
const node = usesLocalNode ? LOCAL_NODE : process.execPath
const TESTS = join(ROOT, 'test')
// npm, Yarn and pnpm write these files last, so an interrupted install has none.
const INSTALL_RECORDS = ['.package-lock.json', '.yarn-integrity', '.modules.yaml']
const NPM_FLAGS = '--no-audit --no-fund --loglevel=error'

/**
 * Installs whatever is missing, and says so in one line. `withTests` adds the development dependencies, and the
 * libraries in test/package.json. `withTools` adds the tools there.
 * Returns the path of a Node.js that runs TypeScript. Exits with 1 if npm fails.
 */
export function setUp({ withTests, withTools }) {
  const lacksNode = !existsSync(node)
  const lacksPackages = !hasPackages(ROOT, withTests ? ['dependencies', 'devDependencies'] : ['dependencies'])
  const lacksLibraries = withTests && !hasPackages(TESTS, ['dependencies'])
  const lacksTools = withTools && !hasPackages(TESTS, ['devDependencies'])
  const missing = [
    lacksPackages && 'the dependencies',
    lacksNode && `Node.js ${LOCAL_NODE_VERSION} (${process.version} cannot run TypeScript)`,
    lacksLibraries && 'the test libraries',
    lacksTools && 'the test tools (350 MB)',
  ].filter(Boolean)
  if (missing.length === 0) return node

  process.stderr.write(`Installing ${new Intl.ListFormat('en').format(missing)} into this clone. This happens once.\n`)
  // NODE_ENV=production would make npm omit the development dependencies. `npm ci` would delete the local Node.js.
  if (usesLocalNode && (lacksPackages || lacksNode)) installLocalNode('--include=dev')
  else if (lacksPackages) npm('ci --include=dev --ignore-scripts', ROOT)
  if (lacksLibraries || lacksTools) npm(withTools ? 'ci --include=dev' : 'ci --omit=dev', TESTS)
  return node
}

/** Installs only the local Node.js, if this one cannot run TypeScript. */
export function setUpNode() {
  // This runs inside another npm command, whose --dry-run would be inherited.
  if (!existsSync(node)) installLocalNode('--dry-run=false')
}

/** The environment in which `node` is the Node.js that runs TypeScript. */
export function environment() {
  return { ...process.env, PATH: [dirname(node), process.env.PATH].join(delimiter) }
}

/** Prints the message and exits with 1. */
export function fail(message) {
  process.stderr.write(`${message}\n`)
  process.exit(1)
}

/** Whether an install has finished, with the packages in these sections of a package.json in the versions that it pins. */
function hasPackages(directory, sections) {
  const modules = join(directory, 'node_modules')
  if (!INSTALL_RECORDS.some((file) => existsSync(join(modules, file)))) return false
  const manifest = readJson(join(directory, 'package.json'))
  return sections
    .flatMap((section) => Object.entries(manifest[section]))
    .every(([name, pinned]) => readJson(join(modules, name, 'package.json'))?.version === versionIn(pinned))
}

/** An alias is pinned as `npm:hono@4.0.0`. */
function versionIn(pinned) {
  return pinned.replace(/^npm:.*@/, '')
}

function readJson(file) {
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : undefined
}

/** Also installs the packages of the lock file that are missing. */
function installLocalNode(flags) {
  npm(`install --no-save ${flags} node@${LOCAL_NODE_VERSION}`, ROOT)
  if (existsSync(LOCAL_NODE)) return
  // Otherwise the next npm would consider the package installed, and never run its install script.
  rmSync(join(ROOT, 'node_modules/node'), { recursive: true, force: true })
  fail('Node.js was not installed, probably because npm has ignore-scripts set. Unset it, or use Node.js 22.18 or later.')
}

function npm(command, cwd) {
  const options = { cwd, env: environment(), shell: true, stdio: ['ignore', 'ignore', 'inherit'] }
  const { status } = spawnSync(`npm ${command} ${NPM_FLAGS}`, options)
  if (status !== 0) fail(`"npm ${command}" failed in ${cwd}. Fix the error above, then run the command again.`)
}
