// The source of a released commit, for tests of old and new programs side by side.
import { execFileSync, spawnSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { symlink } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { temporaryDirectory } from './cli-process.ts'
import { missingPrograms } from './programs.ts'

const ROOT = join(import.meta.dirname, '../..')

/** The commit of each release whose client or projects are tested. */
export const COMMITS = { '0.3.0': '9a30122', '0.4.0': '220421c', '0.5.0': '98eb05f', '0.6.0': 'f39a433' }

/** Whether to skip a test that needs this commit, as {@link missingPrograms}. */
export function missingCommit(commit: string): string | false {
  const missing = missingPrograms('git', 'tar')
  if (missing || spawnSync('git', ['cat-file', '-e', commit], { cwd: ROOT }).status === 0) return missing
  const line = `needs the commit ${commit}: run git fetch --unshallow`
  if (process.env.PEERS === 'required') throw new Error(`PEERS=required, and this test ${line}`)
  return line
}

/** Unpacks a commit, or the directory `COMMIT:PATH`. `paths` are git pathspecs that select a part of it. */
export function unpackTree(tree: string, directory: string, paths: readonly string[] = []): void {
  const archive = join(directory, 'released.tar')
  execFileSync('git', ['archive', '--output', archive, tree, '--', ...paths], { cwd: ROOT })
  execFileSync('tar', ['-xf', archive], { cwd: directory })
  rmSync(archive)
}

/** Unpacks the released source beside today's packages, and returns its entry. */
export async function unpackReleased(t: TestContext, commit: string): Promise<string> {
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  const { path } = directory
  unpackTree(commit, path, ['.', ':!test', ':!docs'])
  await symlink(join(ROOT, 'node_modules'), join(path, 'node_modules'))
  return join(path, 'cli/main.ts')
}
