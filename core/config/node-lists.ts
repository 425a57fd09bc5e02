// Finds markup in a config's lists of nodes and hosts. Such an entry can be a valid name or pattern, but not the
// intended one: `//old@h` would be dialled, and the bullet in `* app@*` would allow every node.
import { hasMarkup, MARKUP_ADVICE, readNodeList } from '../model/node-list.ts'
import { readName } from '../model/parse-name.ts'
import { type ConfigPath, configError, valueAt, variableOf } from '../schema/errors.ts'
import { entriesOf, isUserKey } from '../schema/option-path.ts'
import { NODE_LIST } from './text/coerce.ts'
import type { ConfigWarning, Warn } from './warnings.ts'

/** Throws `config` for a list in a variable that has markup. `given` is `raw` with its variables replaced. */
export function requirePlainLists(raw: unknown, given: unknown, file: string): void {
  for (const [path, written] of entriesOf(raw)) {
    const variable = variableOf(written)
    if (variable === undefined || !isNodeList(path)) continue
    const entries = readNodeList(String(valueAt(given, path)))
    const index = entries.findIndex((entry) => isSuspect(entry, path) || (entry === '*' && entries.length > 1))
    if (index < 0) continue
    const fact = `entry ${index + 1} of ${variable} is a bullet, an unclear comment or other markup.`
    throw configError(file, path, `${fact} ${MARKUP_ADVICE}`)
  }
}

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

function isNodeList(path: ConfigPath): boolean {
  // A topology may have any name, and a token's `nodes` is one pattern.
  return path.length > 2 && path[0] !== 'auth' && NODE_LIST.test(String(path.at(-1))) && !isUserKey(path)
}

function isSuspect(entry: unknown, path: ConfigPath): boolean {
  if (typeof entry !== 'string') return false
  // A pattern may start with a wildcard.
  if (entry.startsWith('*') && path.at(-1) !== 'nodes') return false
  return hasMarkup(readName(entry) ?? entry)
}
