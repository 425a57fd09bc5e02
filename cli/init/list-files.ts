import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** Where a search stops. */
export interface ListLimits {
  /** How many levels of subdirectories to search. */
  readonly depth: number
  /** The names of directories to skip. */
  readonly skip?: readonly string[]
}

// A project need not have every usual directory, and may have some that belong to another user, such as a database volume.
const UNREADABLE = new Set(['ENOENT', 'ENOTDIR', 'EACCES', 'EPERM', 'ELOOP'])

/**
 * The files below a directory, as sorted paths relative to it, with `/` as separator. Follows symbolic links, and skips hidden entries and
 * those that cannot be read. It stands in for `fs.globSync`, which Node.js 20 lacks.
 */
export function listFiles(directory: string, { depth, skip = [] }: ListLimits): string[] {
  return namesIn(directory)
    .flatMap((name) => {
      const path = join(directory, name)
      const entry = unlessUnreadable(() => statSync(path))
      if (entry?.isFile()) return [name]
      if (depth === 0 || skip.includes(name)) return []
      return listFiles(path, { depth: depth - 1, skip }).map((file) => `${name}/${file}`)
    })
    .toSorted()
}

/** The names of the entries in a directory that are not hidden. Empty if it cannot be read. */
export function namesIn(directory: string): string[] {
  return (unlessUnreadable(() => readdirSync(directory)) ?? []).filter((name) => !name.startsWith('.'))
}

function unlessUnreadable<Result>(read: () => Result): Result | undefined {
  try {
    return read()
  } catch (error) {
    if (UNREADABLE.has((error as NodeJS.ErrnoException).code ?? '')) return undefined
    throw error
  }
}
