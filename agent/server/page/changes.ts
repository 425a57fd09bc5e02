// Delta encoding for the status page. The page of a large cluster is big and changes little, so a browser that already has one version gets the
// next as references into it.
/** A page as a delta: each entry is new text, or a range to copy from the earlier page. */
export type PageChanges = (string | [start: number, end: number])[]

// One page for each open browser. Further browsers get whole pages.
const MAX_READERS = 16
const BEFORE_TAG = /(?=<[a-z])/

/**
 * Creates the cache of the page versions that the browsers have. Its function records that a browser gets `page`, and returns the version, with the
 * changes since the browser's `base` version if that is still cached.
 */
export function createHistory() {
  const pages = new Map<string, string>()
  return (page: string, base: string) => {
    const before = pages.get(base)
    pages.delete(base)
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
