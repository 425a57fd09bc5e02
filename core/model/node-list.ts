// Reads a list of nodes or hosts that people keep by hand, in a file or a variable. It removes what is certainly not an
// entry, such as comments and bullets. Text that has two readings stays, so that the caller reports it: a wrong guess
// would dial a node that was commented out, or disconnect one that was not.
import { readList, readName, visible } from './parse-name.ts'

const BULLET = /^[ \t]*([-*+•–]|\d+[.)])[ \t]/gm
// A mark inside a word or after an opening quote is part of a name, as in app@fe80::1%eth0.
const COMMENT = /^[ \t]*([#%;]|\/\/|--).*|(?<=^|[\s,;[]|\w["']]?\.?)(([#%]|\/\/).*|\/\*((?!\/\*)[^])*?\*\/)/gm
// In `a@h, #b@h, c@h` the mark may be meant for one entry, or for the rest of the line.
const BEFORE_MORE_ENTRIES = /^[#%/]+[\w"':]([^\s,;]*[,;]\s*\w|[^\s@]*@.*@)/
const ONE_NODE = /^\W+\w[\w-]*@[^\s@]+$/
// Semicolons after an entry, and the period after an Erlang term or an IPv4 address.
const TERMINATOR = /(?<!;);+(?!\S)|\.(?<=(["'\]]|@[\d.]{7,15})\.)(?!\S)/g
const WORD_SIGIL = /^~w[([]([^]*)[)\]]a?$/
// As in -a@h, NODES=a@h, a@h", a@h#old, a@h,web and a@h. with its period.
const LEFTOVER = /^[#%/;*~•[({<"'`-]|^\w+=|["'`)}>]$|@[^@=]*[#,;]|@[\w-]+\.$/

/** Removes comments, bullets, terminators and invisible characters, and turns Elixir's `~w()` into a list. */
export function withoutMarkup(text: string): string {
  // YAML and shells can join lines, and then nothing shows where a comment ended.
  const hasLines = /[\r\n]/.test(text)

  function replaceComment(comment: string, markOfWholeLine: string | undefined): string {
    const isCertain = hasLines ? markOfWholeLine || !BEFORE_MORE_ENTRIES.test(comment) : ONE_NODE.test(comment)
    return isCertain ? '' : comment
  }

  return visible(text)
    .replace(BULLET, '')
    .replace(COMMENT, replaceComment)
    .replace(TERMINATOR, '')
    .trim()
    .replace(WORD_SIGIL, '[$1]')
}

/** Reads the entries in a variable or an argument. The caller validates them. */
export function readNodeList(text: string): string[] {
  return readList(withoutMarkup(text))
}

/**
 * Reads the node names in a file or a program's output. A line that has anything else is returned whole, for the caller
 * to report: `error: b@h is down` lists no node.
 */
export function readNodeLines(text: string): string[] {
  const plain = withoutMarkup(`${text}\n`)
  if (isFlatList(plain)) return readList(plain).map((entry) => readName(entry) ?? entry)
  return plain.split(/[\n\r\u2028\u2029]/).flatMap((line) => namesIn(line.trim()))
}

/** Whether a text is one Erlang or Elixir list, without lists or maps inside. */
export function isFlatList(text: string): boolean {
  return /^\[[^[\]{}]*]$/.test(text)
}

/** Whether a name seems to include a comment mark, a bullet, a stray quote or bracket, or the name of a variable. */
export function hasMarkup(name: string): boolean {
  return LEFTOVER.test(name)
}

function namesIn(line: string): string[] {
  const single = readName(line)
  if (single !== undefined) return [single]
  const names = readList(line).map(readName)
  return names.every((name): name is string => name !== undefined && !hasMarkup(name)) ? names : [line]
}
