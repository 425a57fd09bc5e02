import { execFile } from 'node:child_process'
import { hash } from 'node:crypto'
import { cp, mkdir, mkdtemp, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import manifest from '../../package.json' with { type: 'json' }
import { buildOnce } from '../support/shared-build.ts'
import type { Command } from './command.ts'
import type { PromisedNode } from './nodes.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const SOURCES = [
  'agent',
  'beam',
  'cli',
  'clients',
  'core',
  'functions',
  'infra/aws',
  'infra/cloudflare',
  'infra/docker',
  'runtime',
  'sources',
  'scripts',
  'tsconfig.json',
  'tsconfig.build.json',
  'tsconfig.commonjs.json',
  'wrangler.toml',
]
const PUBLISHED = ['package.json', ...manifest.files.filter((name) => !/^dist$|^!/.test(name))]
// Files that an older build or a user may have left in a checkout. They must not be published.
const STRAYS = [
  'dist/core/removed.js',
  'dist/agent/chunks/agent-OLD.js',
  'test/stray.test.ts',
  'examples/elixir/_build/stray',
  'rollcall-state.json',
]
const UNREACHABLE = /npm error code (ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|ETIMEDOUT|ENETUNREACH|ENOTCACHED)/
const QUICK = [
  '--prefer-offline',
  '--no-audit',
  '--no-fund',
  '--fetch-retry-mintimeout=500',
  '--fetch-retry-maxtimeout=2000',
]
// A timeout for commands that hang. The slowest one is an install with an empty cache, which takes much less.
const LIMIT_MS = 600_000

const execute = promisify(execFile)

/** The package, packed by npm and installed into an empty directory. */
export interface Installed {
  readonly directory: string
  /** The directory of the installed package. */
  readonly root: string
  readonly tarball: string
  /** The size of the tarball in bytes. */
  readonly size: number
  /** Whether to skip the tests: `false`, or the reason why npm could not fetch the dependencies. */
  readonly missing: string | false
  readonly remove: () => Promise<void>
}

export interface RunOptions {
  readonly cwd: string
  /**
   * The directory of the `node` that comes first in the PATH. Because of `#!/usr/bin/env node`, it also runs npm, npx and the command line.
   */
  readonly bin: string
}

/**
 * Runs a program until it exits. If it fails, the error contains its whole output. An `npm install` that hangs runs once more, because npm can wait
 * forever on its connection to the registry.
 */
export async function run(command: readonly [string, ...string[]], { cwd, bin }: RunOptions): Promise<string> {
  const [program, ...args] = command
  const env = { ...process.env, PATH: `${bin}${delimiter}${process.env['PATH']}` }
  const attempts = program === 'npm' && args[0] === 'install' ? 2 : 1
  for (let attempt = 1; ; attempt++) {
    try {
      // At SIGTERM, npm waits for its current step, which is the one that hangs.
      return (await execute(program, args, { cwd, env, timeout: LIMIT_MS, killSignal: 'SIGKILL' })).stdout
    } catch (cause) {
      const { stdout, stderr, killed } = cause as { stdout: string; stderr: string; killed?: boolean }
      const problem = `${command.join(' ')} ${killed ? `did not end within ${LIMIT_MS / 1_000} s` : 'failed'}`
      if (!killed || attempt === attempts) throw new Error(`${problem}: ${stdout}${stderr}`, { cause })
      console.warn(`${problem}. Running it again.`)
    }
  }
}

/**
 * Returns a copy of a project with the packed package and the types of Node.
 * `bin` has the oldest supported `node`, which every dependency must accept.
 */
export async function installPackage(bin: string): Promise<Installed> {
  const top = await mkdtemp(join(tmpdir(), 'rollcall-package-'))
  const remove = () => rm(top, { recursive: true, force: true })
  try {
    const { tarball } = await pack()
    const { consumer, missing } = await buildOnce(`installed-${hash('sha1', bin)}`, (cwd) =>
      install(tarball, { cwd, bin }),
    )
    const directory = join(top, 'consumer')
    await execute('cp', ['-a', consumer, directory])
    // The project's manifest has the tarball's relative path.
    await symlink(dirname(tarball), join(top, 'package'))
    return {
      directory,
      root: join(directory, 'node_modules/rollcall'),
      tarball,
      size: (await stat(tarball)).size,
      missing,
      remove,
    }
  } catch (error) {
    await remove()
    throw error
  }
}

async function install(tarball: string, options: RunOptions) {
  await writeFile(join(options.cwd, 'package.json'), '{ "private": true, "type": "module" }')
  const types = `@types/node@${manifest.devDependencies['@types/node']}`
  const installing = run(['npm', 'install', '--engine-strict', ...QUICK, tarball, types], options)
  return { consumer: options.cwd, missing: await installing.then(() => false as const, unreachable) }
}

/** Gives a project from `init` its packages. Projects with the same dependencies share one `npm install`. */
export async function installProject({ cwd, bin }: RunOptions): Promise<void> {
  // The name of rollcall's tarball has the hash of its contents.
  const { name: _, ...wanted } = JSON.parse(await readFile(join(cwd, 'package.json'), 'utf8'))
  const shared = await buildOnce(`project-${hash('sha1', JSON.stringify([bin, wanted]))}`, async (directory) => {
    await cp(cwd, directory, { recursive: true })
    await run(['npm', 'install', ...QUICK], { cwd: directory, bin })
    return directory
  })
  await execute('cp', ['-a', join(shared, 'node_modules'), join(shared, 'package-lock.json'), cwd])
}

/** The command of the package, run by a given Node, as npm links it. */
export function commandOf({ directory }: Installed, { bin }: PromisedNode): Command {
  return { program: () => [join(bin, 'node'), join(directory, 'node_modules/.bin/rollcall')] }
}

/** Builds and packs a copy of the sources, so that the checkout does not change. All tests of a run share it. */
export function pack(): ReturnType<typeof packCopy> {
  return buildOnce('package', packCopy)
}

async function packCopy(top: string): Promise<{ tarball: string; cli: string; dist: string }> {
  const checkout = join(top, 'checkout')
  const filter = (path: string) => !/(infra.aws|examples.[\w-]+).(node_modules|dist)$/.test(path)
  for (const name of [...SOURCES, ...PUBLISHED])
    await cp(join(ROOT, name), join(checkout, name), { recursive: true, filter })
  for (const name of STRAYS) {
    await mkdir(dirname(join(checkout, name)), { recursive: true })
    await writeFile(join(checkout, name), '')
  }
  await symlink(join(ROOT, 'node_modules'), join(checkout, 'node_modules'))
  await run(['npm', 'pack', '--pack-destination', top], { cwd: checkout, bin: dirname(process.execPath) })
  return {
    tarball: join(top, `rollcall-${manifest.version}.tgz`),
    cli: join(checkout, manifest.bin.rollcall),
    dist: join(checkout, 'dist'),
  }
}

function unreachable(error: Error): string {
  const [, code] = UNREACHABLE.exec(error.message) ?? []
  if (code === undefined || process.env.PEERS === 'required') throw error
  return `needs the npm registry to install the package's dependencies (${code})`
}
