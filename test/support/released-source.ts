// The source of a released commit, for tests of old and new programs side by side.
import { execFileSync, spawnSync } from 'node:child_process'
import { symlink } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { temporaryDirectory } from './cli-process.ts'
import { missingPrograms } from './programs.ts'

const ROOT = join(import.meta.dirname, '../..')

/** Whether to skip a test that needs this commit, as {@link missingPrograms}. */
export function missingCommit(commit: string): string | false {
  const missing = missingPrograms('git', 'tar')
  if (missing || spawnSync('git', ['cat-file', '-e', commit], { cwd: ROOT }).status === 0) return missing
  const line = `needs the commit ${commit}: run git fetch --unshallow`
  if (process.env.PEERS === 'required') throw new Error(`PEERS=required, and this test ${line}`)
  return line
}

/** Unpacks the released source beside today's packages, and returns its entry. */
export async function unpackReleased(t: TestContext, commit: string): Promise<string> {
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  const { path } = directory
  const archive = join(path, 'released.tar')
  execFileSync('git', ['archive', '--output', archive, commit, '--', '.', ':!test', ':!docs'], { cwd: ROOT })
  execFileSync('tar', ['-xf', archive], { cwd: path })
  await symlink(join(ROOT, 'node_modules'), join(path, 'node_modules'))
  return join(path, 'cli/main.ts')
}
