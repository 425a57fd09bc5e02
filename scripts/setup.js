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
const MODULES = join(ROOT, 'node_modules')
const { dependencies, devDependencies } = readJson(join(ROOT, 'package.json'))
// The unit tests load only these development dependencies. The others take 90 MB.
const UNIT_TEST_PACKAGES = Object.fromEntries(
  ['esbuild', 'modern-tar', 'pg', 'smol-toml'].map((name) => [name, devDependencies[name]]),
)
// npm, Yarn and pnpm write these files last, so an interrupted install has none.
const INSTALL_RECORDS = ['.package-lock.json', '.yarn-integrity', '.modules.yaml']
// An install can run inside another npm command, whose --dry-run or --global it would inherit.
const NPM_FLAGS = '--no-audit --no-fund --loglevel=error --dry-run=false --global=false'

/**
 * Installs whatever is missing, and says so in one line. `withTests` adds what the unit tests need, and `withTools`
 * all other development dependencies, in package.json and test/package.json.
 * Returns the path of a Node.js that runs TypeScript. Exits with 1 if npm fails.
 */
export function setUp({ withTests, withTools }) {
  const lacksNode = !existsSync(node)
  const lacksPackages = !hasPackages(ROOT, neededPackages({ withTests, withTools }))
  const lacksLibraries = withTests && !hasPackages(TESTS, readJson(join(TESTS, 'package.json')).dependencies)
  const lacksTools = withTools && !hasPackages(TESTS, readJson(join(TESTS, 'package.json')).devDependencies)
  const missing = [
    lacksPackages && 'the dependencies',
    lacksNode && `Node.js ${LOCAL_NODE_VERSION} (${process.version} cannot run TypeScript)`,
    lacksLibraries && 'the test libraries',
    lacksTools && 'the test tools (350 MB)',
  ].filter(Boolean)
  if (missing.length === 0) return node

  process.stderr.write(`Installing ${new Intl.ListFormat('en').format(missing)} into this clone. This happens once.\n`)
  // In a clone that has packages already, the smaller install would delete the other development dependencies.
  if (withTests && !withTools && !existsSync(MODULES)) installForUnitTests()
  else if (lacksPackages || lacksNode) installAll()
  if (lacksLibraries || lacksTools) npm(withTools ? 'ci --include=dev' : 'ci --omit=dev', TESTS)
  return node
}

/** Installs only the local Node.js, if this one cannot run TypeScript. */
export function setUpNode() {
  if (!existsSync(node)) installLocalNode()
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

/** The packages of the root's package.json that must be installed, with their versions. */
function neededPackages({ withTests, withTools }) {
  if (withTests && !withTools) return { ...dependencies, ...UNIT_TEST_PACKAGES }
  // A build needs more than `npm test` has installed. A clone that was set up with `npm ci --omit=dev` stays as it is.
  const isForDevelopment = withTools || existsSync(join(MODULES, 'esbuild'))
  return isForDevelopment ? { ...dependencies, ...devDependencies } : dependencies
}

/** Whether an install has finished, with these packages in their pinned versions. */
function hasPackages(directory, packages) {
  const modules = join(directory, 'node_modules')
  if (!INSTALL_RECORDS.some((file) => existsSync(join(modules, file)))) return false
  return Object.entries(packages).every(
    ([name, pinned]) => readJson(join(modules, name, 'package.json'))?.version === versionIn(pinned),
  )
}

/** An alias is pinned as `npm:hono@4.0.0`. */
function versionIn(pinned) {
  return pinned.replace(/^npm:.*@/, '')
}

function readJson(file) {
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : undefined
}

function installAll() {
  // NODE_ENV=production would make npm omit the development dependencies. `npm ci` would delete the local Node.js.
  if (usesLocalNode) installLocalNode('--include=dev')
  else npm('ci --include=dev --ignore-scripts', ROOT)
}

function installForUnitTests() {
  const packages = Object.entries(UNIT_TEST_PACKAGES).map(([name, version]) => `${name}@${version}`)
  // --save-prod exempts the named packages from --omit=dev. --no-save keeps package.json and the lock file.
  const flags = `--omit=dev --save-prod ${packages.join(' ')}`
  if (usesLocalNode) installLocalNode(flags)
  else npm(`install --no-save --ignore-scripts ${flags}`, ROOT)
}

/** Also installs the packages of the lock file that are missing. */
function installLocalNode(flags = '') {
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
