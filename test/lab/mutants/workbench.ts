import { cp, mkdtemp, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'

/** The root of the checkout. */
export const ROOT = fileURLToPath(new URL('../../..', import.meta.url))

const LEFT_OUT = new Set(['node_modules', '.git', 'dist'])

/** A copy of the checkout that a test can edit. It is removed when the test ends. */
export async function copyCheckout(t: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-mutants-'))
  t.after(() => rm(directory, { recursive: true, force: true }))
  await cp(ROOT, directory, { recursive: true, filter: (source) => !LEFT_OUT.has(basename(source)) })
  for (const name of ['node_modules', 'test/node_modules']) await symlink(join(ROOT, name), join(directory, name))
  return directory
}
