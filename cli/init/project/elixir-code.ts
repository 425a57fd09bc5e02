// Prepares Elixir source for searching with regular expressions, and tells whether a position is in development-only code. It is not a full parser.
import { MAX_TERM_LENGTH } from './elixir.ts'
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

const COMMENT = /#[^\n]*/g
// Each pattern captures its end, and also matches without one. If it failed at the end of the file instead, it would be tried again from each later
// quote, which takes quadratic time.
const NOT_CODE = new RegExp(
  [
    /"""[^]*?(?:(""")|$)|'''[^]*?(?:(''')|$)/,
    // A character such as ?" opens no string.
    /(?<![\w?])\?\\?(["'#()[\]{}])/,
    /~[a-zA-Z](?:\/(?:[^/\\\n]+|\\.)*(\/)?|\|[^|\n]*(\|)?|\([^)\n]*(\))?|\[[^\]\n]*(\])?|\{[^}\n]*(\})?)/,
    /"(?:[^"\\#]+|#(?:\{[^{}\n]*\})?|\\[^])*(")?|'(?:[^'\\\n]+|\\.)*(')?/,
    /(#[^\n]*)/,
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
  const blank = (found: string): string => found.replaceAll(/[^\n]+/g, ({ length }) => ' '.repeat(length))
  let [code, bare, at] = ['', '', 0]
  for (const match of text.matchAll(NOT_CODE)) {
    const [found, ...ends] = match
    const before = text.slice(at, match.index)
    const isText = !found.startsWith('#') && ends.some(Boolean)
    // What has no end counts as code, such as the first line of a sigil with several.
    const kept = isText ? found : found.replaceAll(COMMENT, blank)
    code += before + kept
    // The first character stays, so that a string still looks like a value.
    bare += before + (isText ? `"${blank(found.slice(1))}` : kept)
    at = match.index + found.length
  }
  return { file, code: code + text.slice(at), bare: bare + text.slice(at) }
}

/** The position of the innermost bracket that is open at `index`. Undefined if there is none, or if its term is too long to read. */
export function openBracketAt({ bare }: ElixirCode, index: number): number | undefined {
  let depth = 0
  for (let at = index - 1; at >= Math.max(0, index - MAX_TERM_LENGTH); at--) {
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
