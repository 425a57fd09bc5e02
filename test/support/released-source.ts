// The source of the last release, taken from git, for the tests of an upgrade.
//
// It runs beside today's node_modules, so a package that the release imports must stay installed until the next one.
import { execFileSync, spawnSync } from 'node:child_process'
import { rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { temporaryDirectory } from './cli-process.ts'
import { missingPrograms } from './programs.ts'

const ROOT = join(import.meta.dirname, '../..')

/** The release from which users upgrade to today's code. */
export const LAST_RELEASE = { version: '0.8.0', commit: '12f1f3f4' }

/** The last release, unpacked and ready to run. */
export interface ReleasedSource {
  /** The root of its source tree. */
  readonly root: string
  /** The file of its `rollcall` command. */
  readonly cli: string
}

/** Whether to skip a test that needs the last release, as {@link missingPrograms}. A shallow clone lacks its commit. */
export function missingCommit(): string | false {
  const { commit } = LAST_RELEASE
  const missing = missingPrograms('git', 'tar')
  if (missing || spawnSync('git', ['cat-file', '-e', commit], { cwd: ROOT }).status === 0) return missing
  const line = `needs the commit ${commit}: run git fetch --unshallow`
  if (process.env.PEERS === 'required') throw new Error(`PEERS=required, and this test ${line}`)
  return line
}

/** Unpacks the files of the last release that the git pathspecs `paths` select. They keep their paths. */
export function unpackTree(directory: string, paths: readonly string[]): void {
  const archive = join(directory, 'released.tar')
  execFileSync('git', ['archive', '--output', archive, LAST_RELEASE.commit, '--', ...paths], { cwd: ROOT })
  execFileSync('tar', ['-xf', archive], { cwd: directory })
  rmSync(archive)
}

/** Unpacks the last release without its tests and docs, and links today's packages to it. */
export function unpackSource(directory: string): ReleasedSource {
  unpackTree(directory, ['.', ':!test', ':!docs'])
  symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'))
  return { root: directory, cli: join(directory, 'cli/main.ts') }
}

/** As {@link unpackSource}, in a directory that is removed when the test ends. */
export async function unpackReleased(t: TestContext): Promise<ReleasedSource> {
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  return unpackSource(directory.path)
}
