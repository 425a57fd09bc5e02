// Explains the mistakes in a config's lists of nodes and hosts, which a schema reports only as a wrong type or name.
import { hasMarkup, readNodeList } from '../model/node-list.ts'
import { readList, readName } from '../model/parse-name.ts'
import { type ConfigPath, valueAt, variableOf } from '../schema/errors.ts'
import { entriesOf, isUserKey } from '../schema/option-path.ts'
import { NODE_LIST } from './text/coerce.ts'
import type { ConfigOrigin } from './text/interpolation.ts'
import type { ConfigWarning, Warn } from './warnings.ts'

const ONE_PER_LINE = 'Write a YAML list, with a dash before each entry and one entry on each line.'
const COMMENT_MARK = /^[#%/]/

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

/** Advice for an error at `path`, if that is a list of nodes or an entry of one. It quotes no value. */
export function nodeListAdvice(raw: unknown, path: ConfigPath, env: ConfigOrigin['env']): string | undefined {
  const isEntry = typeof path.at(-1) === 'number'
  const listPath = isEntry ? path.slice(0, -1) : path
  if (!isNodeList(listPath)) return undefined
  const variable = variableOf(valueAt(raw, listPath))
  if (variable !== undefined) return variableAdvice(variable, env[variable])
  const written = valueAt(raw, path)
  if (written === null && isEntry) return 'To comment out an entry, put the # before its dash.'
  if (written === null && path.at(-1) === 'nodes') return 'If all nodes are commented out, write nodes: [].'
  const inner = variableOf(written)
  if (inner === undefined) return hasSeveral(written) ? ONE_PER_LINE : undefined
  return hasSeveral(env[inner])
    ? `${inner} has several entries, so write "\${${inner}}" in place of the list.`
    : undefined
}

function variableAdvice(variable: string, value: unknown): string | undefined {
  if (typeof value !== 'string') return undefined
  const entries = readNodeList(value)
  if (entries.some((entry) => COMMENT_MARK.test(entry))) {
    return `It is unclear where a comment in ${variable} ends. Remove it, or put each entry on its own line.`
  }
  if (entries.some((entry) => entry.includes(';'))) return `Replace the semicolons in ${variable} with commas.`
  return value.trim().includes('\n') ? `Check the entries of ${variable}, and start each comment with #.` : undefined
}

function isNodeList(path: ConfigPath): boolean {
  // A topology may have any name.
  return path.length > 2 && NODE_LIST.test(String(path.at(-1))) && !isUserKey(path)
}

function hasSeveral(value: unknown): boolean {
  return typeof value === 'string' && !value.includes('{{') && /[,;\n]|@.*@/.test(value) && readList(value).length > 1
}

function isSuspect(entry: unknown, path: ConfigPath): boolean {
  if (typeof entry !== 'string') return false
  // A pattern may start with a wildcard.
  if (entry.startsWith('*') && path.at(-1) !== 'nodes') return false
  return hasMarkup(readName(entry) ?? entry)
}
