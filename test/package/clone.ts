import { existsSync } from 'node:fs'
import { cp } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { run } from './installed.ts'

const ROOT = join(import.meta.dirname, '../..')

/** Copies what a fresh clone would have into a directory, including the changes that nobody has committed yet. */
export async function copyClone(directory: string): Promise<void> {
  const command = ['git', 'ls-files', '--cached', '--others', '--exclude-standard'] as const
  const files = (await run(command, { cwd: ROOT, bin: dirname(process.execPath) })).split('\n')
  // Other tests make and delete directories named example-* meanwhile.
  const present = files.filter((file) => file !== '' && !/\/example-\w{6}\//.test(file) && existsSync(join(ROOT, file)))
  for (const file of present) await cp(join(ROOT, file), join(directory, file))
}
