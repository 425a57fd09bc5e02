// Reads literal Elixir terms from source code, without running it. Anything that is computed becomes undefined.

/**
 * A literal term in Elixir code: atoms and module names as strings, a keyword list as a map, and `System.get_env("NAME")` as
 * `${NAME}`, which means the same in rollcall.yaml. No other string contains `${`. `nil` is null. Undefined if its value depends on other code.
 */
export type ElixirTerm = string | number | boolean | null | ElixirTerm[] | KeywordList | undefined

/** A keyword list. A key whose value is undefined is there, but its value is computed. */
export interface KeywordList {
  readonly [key: string]: ElixirTerm
}

// Each pattern starts where the last one ended.
const BLANK = /\s*/y
const KEY = /(?:([A-Za-z_]\w*[?!]?)|"([^"\\\n]*)"):(?=\s)/y
const TEXT = /"((?:[^"\\#$]|#(?!\{)|\$(?!\{))*)"/y
const ATOM = /:(?:([A-Za-z_][\w@]*[?!]?)|"([^"\\#$\n]*)")/y
const NUMBER = /\d[\d_]*/y
const WORD = /[A-Z]\w*(?:\.[A-Z]\w*)*(?![\w.(])|(?:true|false|nil)\b/y
const WORDS = /~w(?:\(([^()#$\\]*)\)|\[([^[\]#$\\]*)\])a?/y
// A default in braces would end the reference too early.
const VARIABLE =
  /System\.(?:get_env|fetch_env!)\(\s*"(\w+)"\s*(?:,\s*"([^"\\#$}]*)"\s*)?\)(?:\s*\|\|\s*"([^"\\#$}]*)")?/y
// What can follow a whole term. An operator means that the term is only a part of the value.
const END = /\s*(?=[,\]})]|$)|[^\S\n]*(?=\n)(?!\s*(?:\|\||\|>|<>|\+\+|&&))/y
const QUOTED = /"(?:[^"\\]+|\\[^])*"?/y
const RAISE = /\s*\|\|\s*(?=raise\b)/y
const OR_IGNORE = /\s*\|\|\s*:ignore\b/y
// No config is nested this deep, and the reader is recursive.
const MAX_DEPTH = 32

/** A longer term counts as computed. A list of 2,000 node names fits. */
export const MAX_TERM_LENGTH = 65_536

/** The term as a keyword list. Undefined if it is something else. */
export function keywordsOf(term: ElixirTerm): KeywordList | undefined {
  if (Array.isArray(term)) return term.length === 0 ? {} : undefined
  return typeof term === 'object' && term !== null ? term : undefined
}

/** Reads the term that begins at `start`. The code must have no comments. The reader never goes back, so it takes linear time. */
export function readTerm(whole: string, start: number): ElixirTerm {
  const code = whole.slice(start, start + MAX_TERM_LENGTH)
  let at = 0
  let nesting = 0
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at
    const found = pattern.exec(code)
    at += found?.[0].length ?? 0
    return found
  }

  function value(): ElixirTerm {
    take(BLANK)
    const read = nesting++ < MAX_DEPTH ? term() : undefined
    nesting--
    if (read !== undefined && take(END) !== null) return read
    skip()
    return undefined
  }

  function term(): ElixirTerm {
    const open = code[at]
    if (open === '[' || open === '{') return entries(open === '[' ? ']' : '}')
    const [, name, second, other = second] = take(VARIABLE) ?? []
    if (name !== undefined) {
      // Without the variable, neither the release nor rollcall starts.
      if (take(RAISE) !== null) skip()
      take(OR_IGNORE)
      return other === undefined ? `\${${name}}` : `\${${name}:-${other}}`
    }
    const words = take(WORDS)
    if (words !== null) return (words[1] ?? words[2] ?? '').split(/\s+/).filter((word) => word !== '')
    const text = take(TEXT) ?? take(ATOM)
    if (text !== null) return text[1] ?? text[2] ?? ''
    const number = take(NUMBER)
    if (number !== null) return Number(number[0].replaceAll('_', ''))
    const word = take(WORD)?.[0]
    return word === 'true' || word === 'false' ? word === 'true' : word === 'nil' ? null : word
  }

  /** The entries up to `close`: a map if all have keys, else a list. As in Elixir, keys after other entries are its last entry. */
  function entries(close: string): ElixirTerm {
    at++
    const keyed: [string, ElixirTerm][] = []
    const plain: ElixirTerm[] = []
    for (take(BLANK); at < code.length && code[at] !== close; take(BLANK)) {
      const key = take(KEY)
      const read = value()
      if (key === null) plain.push(read)
      else keyed.push([key[1] ?? key[2] ?? '', read])
      if (code[at] === ',') at++
      else if (code[at] !== close) break
    }
    // The code has ended, or has the wrong bracket.
    if (code[at++] !== close) return undefined
    if (keyed.length === 0) return plain
    // Of two entries with one key, the first counts.
    const keywords = Object.fromEntries(keyed.toReversed())
    return plain.length === 0 ? keywords : [...plain, keywords]
  }

  /** Skips to the end of a computed value. */
  function skip(): void {
    let depth = 0
    while (at < code.length) {
      if (take(QUOTED) !== null) continue
      const character = code[at] ?? ''
      if (depth === 0 && ',)]}'.includes(character)) return
      if ('([{'.includes(character)) depth++
      else if (')]}'.includes(character)) depth--
      at++
    }
  }

  const read = value()
  return at < MAX_TERM_LENGTH ? read : undefined
}
