// Warns about entries in a config's lists of nodes that are valid names, but probably not the intended ones.
import { hasMarkup, readNodeList } from '../model/node-list.ts'
import { readName } from '../model/parse-name.ts'
import type { ConfigPath } from '../schema/errors.ts'
import { entriesOf } from '../schema/option-path.ts'
import { isNodeList } from './text/node-list-advice.ts'
import type { ConfigWarning, Warn } from './warnings.ts'

/** Warns about the first entry of each list that seems to include markup. `given` has its variables replaced. */
export function nodeListWarnings(given: unknown, warn: Warn): ConfigWarning[] {
  return [...entriesOf(given)].flatMap(([path, value]) => {
    // The schema refuses such a host.
    if (!isNodeList(path) || path.at(-1) === 'hosts') return []
    const entries: unknown[] = typeof value === 'string' ? readNodeList(value) : [value].flat()
    const index = entries.findIndex((entry) => isSuspect(entry, path))
    if (index < 0) return []
    const fact = `entry ${index + 1} has a comment mark or other punctuation, which is read as part of its name.`
    return [warn('bad_node_name', path, `${fact} Remove that part, or the whole entry.`)]
  })
}

function isSuspect(entry: unknown, path: ConfigPath): boolean {
  if (typeof entry !== 'string') return false
  // A pattern may start with a wildcard.
  if (entry.startsWith('*') && path.at(-1) !== 'nodes') return false
  return hasMarkup(readName(entry) ?? entry)
}
