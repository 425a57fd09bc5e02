// Repairs YAML that was pasted from a web page or a chat, which adds code fences and replaces spaces with no-break spaces.
import { describePasteError } from './invisible-characters.ts'
import { unfilledIn } from './placeholders.ts'
import { visible } from '../../model/parse-name.ts'

const BLANK = '[\\t\\p{Zs}\\p{DI}]'
const KEY = `[^\\s\\p{DI}#'"{[-][^\\n:#'"{[]*:(?=\\s|\\p{DI}|$)`
// The dashes and the key at the beginning of a line, with the first space after each. The rest is a value, which stays as it is: `erl` does not
// trim a cookie either.
const STRUCTURE = new RegExp(
  `^(?:${BLANK}*(?=-\\s|#|${KEY})(?:-[\\t\\p{Zs}])?)*(?:${KEY}(?:${BLANK}*$|\\p{DI}*[\\t\\p{Zs}]?))?`,
  'gmu',
)
const FENCE = /^(?:```|~~~).*$/gm

// Matches `interval:5s`, but not a URL with `://`.
const NO_SPACE = /^[\s-]*[^\s:'"#{[-][^\s:'"#{[]*:[^\s/:]/

/** Removes a code fence and invisible characters around keys, and restores plain spaces between keys and values. Line numbers do not change. */
export function repairPasted(text: string): string {
  const plain = text.replace(STRUCTURE, visible)
  return /^\s*(```|~~~)/.test(plain) ? plain.replace(FENCE, '') : plain
}

/** Describes a paste error or typo on the line at `offset`, as the likely cause of a syntax error. It quotes nothing. */
export function pasteErrorNear(text: string, offset: number): string | undefined {
  const [line = ''] = text.slice(text.lastIndexOf('\n', offset - 1) + 1).split('\n', 1)
  if (line.startsWith('```')) return 'a code fence'
  return NO_SPACE.test(line)
    ? 'no space after the colon'
    : (unfilledIn(line.trim()) ?? describePasteError(line.trim(), true))
}
