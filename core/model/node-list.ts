// Reads a list of nodes or hosts that people keep by hand, in a file or a variable. It removes comments that start with
// `#` or `%`. Any other markup is refused: a wrong guess would dial a node that was commented out, or disconnect one
// that was not.
import type { NodeName } from './node-name.ts'
import { readList, readName, visible } from './parse-name.ts'

/** What to do about markup in a list. */
export const MARKUP_ADVICE =
  'Put each entry on its own line, without bullets or code fences. Start a comment with # or %.'

// A mark inside a word is part of a name, as in app@fe80::1%eth0.
const COMMENT = /^[ \t]*([#%]).*|(?<=\s)[#%].*/gm
// In `a@h, #b@h, c@h` the mark may be meant for one entry, or for the rest of the line.
const BEFORE_MORE_ENTRIES = /^[#%]+[\w"':]([^\s,;]*[,;]\s*\w|[^\s@]*@.*@)/
const ONE_NODE = /^\W+\w[\w-]*@[^\s@]+$/
// As in -a@h, NODES=a@h, a@h", a@h#old, a@h,web, a@h. with its period, and the bullets + and 1.
const MARKUP = /^[#%/;*~•–[({<"'`-]|^\w+=|["'`)}>]$|@[^@=]*[#,;]|@([\w-]+|[\d.]+)\.$|^(\+|\d+\.)$/
// A code fence or a /* comment also changes what the lines after it mean.
const OPENS_BLOCK = /^(```|~~~)|(^|\s)\/\*/

/** The lines of a list, sorted by whether they have only node names. */
interface NodeLines {
  readonly names: NodeName[]
  readonly refused: string[]
}

/** Removes the comments whose end is certain, and invisible characters. */
export function withoutComments(text: string): string {
  // YAML and shells can join lines, and then nothing shows where a comment ended.
  const hasLines = /[\r\n]/.test(text)

  function replaceComment(comment: string, markOfWholeLine: string | undefined): string {
    const isCertain = hasLines ? markOfWholeLine || !BEFORE_MORE_ENTRIES.test(comment) : ONE_NODE.test(comment)
    return isCertain ? '' : comment
  }

  return visible(text).replace(COMMENT, replaceComment).trim()
}

/** Reads the entries in a variable or an argument. The caller validates them, also with {@link hasMarkup}. */
export function readNodeList(text: string): string[] {
  return readList(withoutComments(text))
}

/** Reads the node names in a program's output. A line with more, such as `error: b@h is down`, is refused. */
export function readNodeLines(text: string): NodeLines {
  const plain = withoutComments(`${text}\n`)
  const isOneList = isFlatList(plain)
  const lines = isOneList ? readList(plain) : plain.split(/[\n\r\u2028\u2029]/).map((line) => line.trim())
  // In an Erlang or Elixir list, nothing shows which entries the markup applies to.
  const unclear = lines.find((line) => (isOneList ? hasMarkup(line) : OPENS_BLOCK.test(line)))
  if (unclear !== undefined) return { names: [], refused: [unclear] }
  const names = lines.map(namesIn)
  return {
    names: names.flatMap((found) => found ?? []),
    refused: lines.filter((_line, index) => names[index] === undefined),
  }
}

/** Whether a text is one Erlang or Elixir list, without lists or maps inside. */
export function isFlatList(text: string): boolean {
  return /^\[[^[\]{}]*]$/.test(text)
}

/** Whether an entry is or includes a comment mark, a bullet, a stray quote or bracket, or the name of a variable. */
export function hasMarkup(entry: string): boolean {
  return MARKUP.test(entry)
}

function namesIn(line: string): NodeName[] | undefined {
  const single = readName(line)
  const names = single === undefined ? readList(line).map(readName) : [single]
  return names.every((name): name is NodeName => name !== undefined && !hasMarkup(name)) ? names : undefined
}
