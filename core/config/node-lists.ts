// Finds markup in a config's lists of nodes and hosts. Such an entry can be a valid name or pattern, but not the
// intended one: `//old@h` would be dialled, and the bullet in `* app@*` would allow every node.
import { hasMarkup, MARKUP_ADVICE, readNodeList } from '../model/node-list.ts'
import { readName } from '../model/parse-name.ts'
import { type ConfigPath, valueAt, variableOf } from '../schema/errors.ts'
import { entriesOf, isUserKey } from '../schema/option-path.ts'
import { type Finding, refusal } from './findings.ts'
import { NODE_LIST } from './text/coerce.ts'

/** Refuses the first entry of each list that has markup. `given` is `raw` with its variables replaced. */
export function* checkNodeLists(raw: unknown, given: unknown): Generator<Finding> {
  for (const [path, written] of entriesOf(raw)) {
    if (!isNodeList(path)) continue
    const variable = variableOf(written)
    const value = valueAt(given, path)
    const problem = variable === undefined ? describeInFile(value, path) : describeInVariable(value, variable, path)
    if (problem !== undefined) yield refusal(path, problem)
  }
}

function describeInVariable(value: unknown, variable: string, path: ConfigPath): string | undefined {
  const entries = readNodeList(String(value))
  const index = entries.findIndex((entry) => isSuspect(entry, path) || (entry === '*' && entries.length > 1))
  if (index < 0) return undefined
  return `entry ${index + 1} of ${variable} is a bullet, an unclear comment or other markup. ${MARKUP_ADVICE}`
}

function describeInFile(value: unknown, path: ConfigPath): string | undefined {
  // The schema refuses such a host.
  if (path.at(-1) === 'hosts') return undefined
  const entries: unknown[] = typeof value === 'string' ? readNodeList(value) : [value].flat()
  const index = entries.findIndex((entry) => isSuspect(entry, path))
  if (index < 0) return undefined
  const fact = `entry ${index + 1} has a comment mark or other punctuation, which would be part of its name.`
  return `${fact} Remove that part, or the whole entry.`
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
