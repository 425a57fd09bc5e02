// Prepares Elixir source for searching with regular expressions, and tells whether a position is in development-only code. It is not a full parser.
import type { ProjectFile } from './project-files.ts'

/** An Elixir file in two forms of the same length, so that a position in one is valid in the other. */
export interface ElixirCode {
  readonly file: string
  /** The code with spaces for its comments. Terms are read from it. */
  readonly code: string
  /** The same with spaces for the content of strings too. It is searched, so that an example in a `@moduledoc` is not found. */
  readonly bare: string
}

/** A position in a file of the project. */
export interface ElixirPosition {
  readonly file: string
  readonly line: number
  /** Whether the file or a condition around it is only for development or tests. */
  readonly isDevelopment: boolean
}

const NOT_CODE = new RegExp(
  [
    /"""[^]*?"""|'''[^]*?'''/,
    // A character such as ?" opens no string.
    /(?<![\w?])\?\\?["'#()[\]{}]/,
    /~[a-zA-Z](?:\/(?:[^/\\\n]|\\.)*\/|\|[^|\n]*\||\([^)\n]*\)|\[[^\]\n]*\]|\{[^}\n]*\})/,
    /"(?:#\{[^{}\n]*\}|[^"\\]|\\[^])*"|'(?:[^'\\\n]|\\.)*'/,
    /#[^\n]*/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'g',
)
const DEVELOPMENT_FILE = /(^|\/)config\/(.*[./_])?(dev|test|local)[./_]/
const ENVIRONMENT = String.raw`(?:\b(?:config_env|Mix\.env)(?:\(\))?|\benv)`
const IN_DEVELOPMENT = new RegExp(
  String.raw`${ENVIRONMENT} (?:== :(?:dev|test)\b|!= :prod\b|in \[:(?:dev|test)(?:, :(?:dev|test))?\])`,
)
const IN_PRODUCTION = new RegExp(String.raw`${ENVIRONMENT} == :prod do$`)

/** Prepares a file for searching. */
export function elixirCode({ file, text }: ProjectFile): ElixirCode {
  const blank = (found: string): string => found.replaceAll(/[^\n]/g, ' ')
  return {
    file,
    code: text.replace(NOT_CODE, (found) => (found.startsWith('#') ? blank(found) : found)),
    // The first character stays, so that a string still looks like a value.
    bare: text.replace(NOT_CODE, (found) => (found.startsWith('#') ? ' ' : '"') + blank(found.slice(1))),
  }
}

/** The position of the innermost bracket that is open at `index`. Undefined if there is none. */
export function openBracketAt({ bare }: ElixirCode, index: number): number | undefined {
  let depth = 0
  for (let at = index - 1; at >= 0; at--) {
    const character = bare.charAt(at)
    if (')]}'.includes(character)) depth++
    else if ('([{'.includes(character) && depth-- === 0) return at
  }
  return undefined
}

/** Describes a position in a file. */
export function positionAt({ file, bare }: ElixirCode, index: number): ElixirPosition {
  const lines = bare.slice(0, index).split('\n')
  return { file, line: lines.length, isDevelopment: DEVELOPMENT_FILE.test(file) || isInDevelopmentBranch(lines) }
}

/** Follows the indentation outward from the last line, as `mix format` leaves it. A condition that it does not know counts as production. */
function isInDevelopmentBranch(lines: readonly string[]): boolean {
  let indent = Infinity
  let isElse = false
  for (const line of lines.toReversed()) {
    const own = line.search(/\S/)
    if (own === -1 || own > indent || (own === indent && !isElse)) continue
    indent = own
    const text = line.trim()
    if (/^:(dev|test) ->/.test(text)) return true
    const keyword = /\b(if|unless) /.exec(text)?.[1]
    const condition: RegExp = isElse === (keyword === 'unless') ? IN_DEVELOPMENT : IN_PRODUCTION
    if (keyword !== undefined && !/ or |\|\||\bnot |else:/.test(text) && condition.test(text)) return true
    isElse = text === 'else'
  }
  return false
}
