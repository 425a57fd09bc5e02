// Explains the mistakes in a config's lists of nodes and hosts, which a schema reports only as a wrong type or name.
import { readNodeList } from '../../model/node-list.ts'
import { readList } from '../../model/parse-name.ts'
import { type ConfigPath, valueAt, variableOf } from '../../schema/errors.ts'
import { isUserKey } from '../../schema/option-path.ts'
import { NODE_LIST } from './coerce.ts'
import type { ConfigOrigin } from './interpolation.ts'

const ONE_PER_LINE = 'Write a YAML list, with a dash before each entry and one entry on each line.'
const COMMENT_MARK = /^[#%/]/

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

/** Whether the option at this path is a list of nodes or hosts. */
export function isNodeList(path: ConfigPath): boolean {
  // A topology may have any name.
  return path.length > 2 && NODE_LIST.test(String(path.at(-1))) && !isUserKey(path)
}

function hasSeveral(value: unknown): boolean {
  return typeof value === 'string' && !value.includes('{{') && /[,;\n]|@.*@/.test(value) && readList(value).length > 1
}
