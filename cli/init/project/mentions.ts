// Each mention of a strategy or a library costs some searches of its file. Their number is limited, so that a file takes time linear in its size.
import { yieldToLoop } from '../../../runtime/clock.ts'
import type { ProjectFiles } from './project-files.ts'

// Of one kind. A real file has a handful.
const MAX_MENTIONS = 100
const TOO_MANY = new RangeError(`it mentions clustering more than ${MAX_MENTIONS} times`)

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
