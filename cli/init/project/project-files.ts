import { readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { yieldToLoop } from '../../../runtime/clock.ts'
import { decodeUtf8 } from '../../../runtime/utf8.ts'

/** Where a search stops. */
interface SearchLimits {
  /** How many levels of subdirectories to search. @default 0 */
  readonly depth?: number
  /** The names of directories to skip. */
  readonly skip?: readonly string[]
  /** Whether a file above the size limit is left out without a note, because such a file is never what the search is for. */
  readonly ignoresLarge?: boolean
}

/** A file of the project, by its path with `/` as separator. */
export interface ProjectFile {
  readonly file: string
  readonly text: string
}

/** Reads the files of a project, and remembers what it had to skip, so that `init` can say so. */
export interface ProjectFiles {
  /** The sorted names in a directory, without hidden ones. */
  names(directory: string): string[]
  /** The files below a directory whose names match, sorted by path. `directory` is empty or ends with `/`. */
  find(directory: string, name: RegExp, limits?: SearchLimits): ProjectFile[]
  /** The file at a path. Empty if it was skipped, also because it does not exist. */
  read(file: string): ProjectFile[]
  /** Records that a file was not understood. */
  skip(file: string, reason: string): void
  /** Why each file or directory was skipped, by its path. */
  readonly skipped: ReadonlyMap<string, string>
}

// Larger files are generated, and parsing them takes seconds.
const MAX_BYTES = 1024 * 1024
// A project need not have every usual directory.
const ABSENT = new Set(['ENOENT', 'ENOTDIR'])
// Each mention of a strategy or a library costs some searches of its file. The limit, which applies to each kind, keeps a file's time linear in its
// size. A real file has a handful.
const MAX_MENTIONS = 100
const TOO_MANY = new RangeError(`it mentions clustering more than ${MAX_MENTIONS} times`)

/** Whether a file is in a directory that `init` wrote, also if that was renamed to `rollcall.old` or the like. */
export function isGenerated(file: string): boolean {
  return /^rollcall[^/]*\//.test(file)
}

/** Opens the project in a directory. Follows symbolic links. */
export function openProject(root: string): ProjectFiles {
  const skipped = new Map<string, string>()

  function names(directory: string): string[] {
    try {
      return readdirSync(join(root, directory))
        .filter((name) => !name.startsWith('.'))
        .toSorted()
    } catch (error) {
      if (!ABSENT.has(codeOf(error))) skipped.set(directory, `it cannot be read (${codeOf(error)})`)
      return []
    }
  }

  function read(file: string, ignoresLarge = false): ProjectFile[] {
    try {
      const entry = statSync(join(root, file))
      if (ignoresLarge && entry.size > MAX_BYTES) return []
      // Reading a named pipe would never end.
      if (!entry.isFile()) skipped.set(file, 'it is not a regular file')
      else if (entry.size > MAX_BYTES) skipped.set(file, 'it is larger than 1 MB')
      else {
        const text = decodeUtf8(readFileSync(join(root, file)))
        if (text !== undefined) return [{ file, text }]
        skipped.set(file, 'it is not UTF-8 text')
      }
    } catch (error) {
      skipped.set(file, ABSENT.has(codeOf(error)) ? 'it does not exist' : `it cannot be read (${codeOf(error)})`)
    }
    return []
  }

  function find(
    start: string,
    wanted: RegExp,
    { depth = 0, skip = [], ignoresLarge }: SearchLimits = {},
  ): ProjectFile[] {
    // Symbolic links can lead to a directory twice, or form a cycle.
    const visited = new Set<string>()
    function below(directory: string, levels: number): ProjectFile[] {
      const real = realPathOf(join(root, directory))
      if (visited.has(real)) return []
      visited.add(real)
      return names(directory).flatMap((name) => {
        if (wanted.test(name)) return read(directory + name, ignoresLarge)
        return levels === 0 || skip.includes(name) ? [] : below(`${directory}${name}/`, levels - 1)
      })
    }
    return below(start, depth)
  }

  return { names, find, read, skip: (file, reason) => void skipped.set(file, reason), skipped }
}

function realPathOf(path: string): string {
  try {
    return realpathSync.native(path)
  } catch {
    // Listing the directory fails too, and records the reason.
    return path
  }
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? 'unknown error'
}

/** Returns the mentions of one file. If there are too many, {@link readEach} skips the file. */
export function limited<Mention>(mentions: Iterable<Mention>): Mention[] {
  const all = [...mentions]
  if (all.length > MAX_MENTIONS) throw TOO_MANY
  return all
}

/** Reads each file, and joins the results. Ctrl-C takes effect between two files. */
export async function readEach<File extends { readonly file: string }, Found>(
  files: ProjectFiles,
  all: readonly File[],
  read: (file: File) => Found | readonly Found[],
): Promise<Found[]> {
  const results: (Found | readonly Found[])[] = []
  for (const each of all) {
    try {
      results.push(read(each))
    } catch (error) {
      if (error !== TOO_MANY) throw error
      files.skip(each.file, TOO_MANY.message)
    }
    await yieldToLoop()
  }
  return results.flatMap((result) => result)
}
