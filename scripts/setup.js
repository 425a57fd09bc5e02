// Installs what the scripts of a clone need. This is JavaScript, so that it can refuse a Node.js that is too old to run
// TypeScript.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const ROOT = fileURLToPath(new URL('..', import.meta.url))

const TESTS = join(ROOT, 'test')
const MODULES = join(ROOT, 'node_modules')
const { dependencies, devDependencies, engines } = readJson(join(ROOT, 'package.json'))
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
 * Exits with 1 if Node.js is too old or npm fails.
 */
export function setUp({ withTests, withTools }) {
  requireSupportedNode()
  const lacksPackages = !hasPackages(ROOT, neededPackages({ withTests, withTools }))
  const lacksLibraries = withTests && !hasPackages(TESTS, readJson(join(TESTS, 'package.json')).dependencies)
  const lacksTools = withTools && !hasPackages(TESTS, readJson(join(TESTS, 'package.json')).devDependencies)
  const missing = [
    lacksPackages && 'the dependencies',
    lacksLibraries && 'the test libraries',
    lacksTools && 'the test tools (350 MB)',
  ].filter(Boolean)
  if (missing.length === 0) return

  process.stderr.write(`Installing ${new Intl.ListFormat('en').format(missing)} into this clone. This happens once.\n`)
  // NODE_ENV=production would make npm omit the development dependencies, unless they are included by name.
  // In a clone that has packages already, the smaller install would delete the other development dependencies.
  if (withTests && !withTools && !existsSync(MODULES)) installForUnitTests()
  else if (lacksPackages) npm('ci --include=dev --ignore-scripts', ROOT)
  if (lacksLibraries || lacksTools) npm(withTools ? 'ci --include=dev' : 'ci --omit=dev', TESTS)
}

/** Exits with 1 if this Node.js is older than `engines` allows. npm only warns of that. */
export function requireSupportedNode() {
  const oldest = Number(engines.node.replace('>=', ''))
  if (Number.parseInt(process.versions.node, 10) >= oldest) return
  fail(`rollcall needs Node.js ${oldest} or later, but this is ${process.version}. Install a newer Node.js.`)
}

/** The environment in which `node` is this Node.js. */
export function environment() {
  return { ...process.env, PATH: [dirname(process.execPath), process.env.PATH].join(delimiter) }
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

function installForUnitTests() {
  const packages = Object.entries(UNIT_TEST_PACKAGES).map(([name, version]) => `${name}@${version}`)
  // --save-prod exempts the named packages from --omit=dev. --no-save keeps package.json and the lock file.
  npm(`install --no-save --ignore-scripts --omit=dev --save-prod ${packages.join(' ')}`, ROOT)
}

function npm(command, cwd) {
  const options = { cwd, env: environment(), shell: true, stdio: ['ignore', 'ignore', 'inherit'] }
  const { status } = spawnSync(`npm ${command} ${NPM_FLAGS}`, options)
  if (status !== 0) fail(`"npm ${command}" failed in ${cwd}. Fix the error above, then run the command again.`)
}
