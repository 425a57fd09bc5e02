// The package managers that users install rollcall with, at the versions in test/peers/ and test/peers/npm/.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { mkdir, readdir, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { createDirectory } from '../support/directory.ts'
import { run } from './installed.ts'

const PEERS = join(import.meta.dirname, '../peers')

export interface PackageManager {
  readonly name: string
  /** The name of its command, and the file behind it, relative to test/peers/. */
  readonly command: string
  readonly file: string
  /** The command that adds a dependency, without running install scripts. */
  readonly add: string
  /** The command that runs the installed rollcall. */
  readonly rollcall: string
}

export const NPM_11: PackageManager = {
  name: 'npm 11',
  command: 'npm',
  file: 'npm/node_modules/npm-11/bin/npm-cli.js',
  add: 'npm install --ignore-scripts',
  rollcall: 'node_modules/.bin/rollcall',
}

export const NPM_12: PackageManager = { ...NPM_11, name: 'npm 12', file: 'npm/node_modules/npm-12/bin/npm-cli.js' }

export const BUN: PackageManager = {
  name: 'Bun',
  command: 'bun',
  file: 'node_modules/.bin/bun',
  add: 'bun add --ignore-scripts',
  rollcall: 'bun run --silent rollcall',
}

export const PACKAGE_MANAGERS: readonly PackageManager[] = [
  NPM_11,
  NPM_12,
  BUN,
  {
    name: 'pnpm',
    command: 'pnpm',
    file: 'node_modules/.bin/pnpm',
    add: 'pnpm add --ignore-scripts --store-dir ../store',
    rollcall: 'pnpm exec rollcall',
  },
  {
    name: 'Yarn 1',
    command: 'yarn',
    file: 'node_modules/.bin/yarn',
    add: 'yarn add --ignore-scripts',
    rollcall: 'yarn --silent rollcall',
  },
  {
    name: "Yarn 4 and Plug'n'Play",
    command: 'yarn',
    file: 'npm/node_modules/.bin/yarn',
    add: 'yarn add --mode=skip-build',
    rollcall: 'yarn rollcall',
  },
]

/** A user's project. */
export interface Project {
  readonly directory: string
  /** The arguments of `env` that select the package manager and its settings. */
  readonly variables: readonly string[]
  /** Runs a command in the directory, and returns its stdout. */
  readonly shell: (command: string) => Promise<string>
}

/** Whether to skip a test: `false`, or a line that says what to install. With `PEERS=required` that is an error. */
export function missingManagers(): string | false {
  if (PACKAGE_MANAGERS.every(({ file }) => existsSync(join(PEERS, file)))) return false
  const line = 'needs the package managers: run npm ci in test/peers and in test/peers/npm'
  if (process.env.PEERS === 'required') throw new Error(`PEERS=required, and this test ${line}`)
  return line
}

/** Creates an empty project of a user who has this package manager, and npm's `ignore-scripts` set. */
export async function createProject(
  t: TestContext,
  { command, file }: PackageManager,
  settings: readonly string[] = [],
): Promise<Project> {
  const top = await createDirectory(t)
  const directory = join(top, 'project')
  const bin = join(top, 'bin')
  await mkdir(directory)
  await writeFile(join(directory, 'package.json'), '{ "private": true, "type": "module" }')
  await mkdir(bin)
  await symlink(process.execPath, join(bin, 'node'))
  await symlink(join(PEERS, file), join(bin, command))
  const variables = [
    `PATH=${bin}:${process.env.PATH}`,
    'npm_config_ignore_scripts=true',
    'npm_config_prefer_offline=true',
    'npm_config_audit=false',
    'npm_config_update_notifier=false',
    'YARN_ENABLE_TELEMETRY=false',
    // A shared cache could have an earlier run's package under the same name.
    `YARN_CACHE_FOLDER=${top}/cache`,
    `YARN_GLOBAL_FOLDER=${top}/global`,
    `BUN_INSTALL_CACHE_DIR=${top}/cache`,
    `XDG_CACHE_HOME=${top}/cache`,
    ...settings,
  ]
  return {
    directory,
    variables,
    shell: (line) => run(['env', ...variables, 'sh', '-ec', line], { cwd: directory, bin }),
  }
}

/** Runs `init worker`, and checks that it repacks every file of `original`. Returns the path of the new tarball. */
export async function initWorker({ directory, shell }: Project, rollcall: string, original: string): Promise<string> {
  await shell(`${rollcall} init worker --app shop`)
  const files = await readdir(join(directory, 'rollcall-worker'))
  const name = files.find((file) => file.endsWith('.tgz')) ?? assert.fail(`no tarball among ${files.join(', ')}`)
  const repacked = join(directory, 'rollcall-worker', name)
  // The size and path of each file. `init` rewrites the manifest, and skips hidden files.
  const columns = String.raw`awk '$6 !~ /^package\/package.json|\/\./ { print $3, $6 }'`
  await shell(`tar -tvzf ${original} | ${columns} | sort >original.txt`)
  await shell(`tar -tvzf ${repacked} | ${columns} | sort | diff original.txt -`)
  for (const tarball of [original, repacked]) {
    const scripts = await shell(`tar -tvzf ${tarball} package/dist/agent/cli.js package/infra/cron/cron.sh`)
    assert.match(scripts, /^-rwx.*\n-rwx/)
  }
  return repacked
}
