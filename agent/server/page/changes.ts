/** A page in terms of an earlier one: new text, or the start and the end of a part of the earlier page. */
export type PageChanges = (string | [start: number, end: number])[]

/** Notes that a reader gets `page`. Gives its version, and the changes since the version `had`, unless that is forgotten. */
export type PageHistory = (page: string, had: string) => { version: string; changes: PageChanges | undefined }

// One page for each open browser. Further readers get whole pages.
const MAX_READERS = 16
const BEFORE_TAG = /(?=<[a-z])/

/** Creates the memory of the pages that the readers of one agent have. */
export function createHistory(): PageHistory {
  const pages = new Map<string, string>()
  return (page, had) => {
    const before = pages.get(had)
    pages.delete(had)
    // A counter would give the same versions again after a restart.
    const version = crypto.randomUUID()
    pages.set(version, page)
    const [oldest = ''] = pages.keys()
    if (pages.size > MAX_READERS) pages.delete(oldest)
    return { version, changes: before === undefined ? undefined : changesBetween(before, page) }
  }
}

function changesBetween(before: string, after: string): PageChanges {
  const starts = new Map<string, number>()
  let offset = 0
  for (const part of before.split(BEFORE_TAG)) {
    if (!starts.has(part)) starts.set(part, offset)
    offset += part.length
  }
  const changes: PageChanges = []
  for (const part of after.split(BEFORE_TAG)) {
    const [last, start] = [changes.at(-1), starts.get(part)]
    if (Array.isArray(last) && before.startsWith(part, last[1])) last[1] += part.length
    else changes.push(start === undefined ? part : [start, start + part.length])
  }
  return changes
}
