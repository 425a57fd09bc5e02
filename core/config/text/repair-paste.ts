import { describeSlip } from './invisible-characters.ts'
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

// `interval:5s`, but no address with `://`.
const NO_SPACE = /^[\s-]*[^\s:'"#{[-][^\s:'"#{[]*:[^\s/:]/

/**
 * Makes YAML again of a text that was copied from a web page, a chat or a README: without the code fence, and with plain spaces between the
 * keys and their values. Each line keeps its number.
 */
export function repairPasted(text: string): string {
  const plain = text.replace(STRUCTURE, visible)
  return /^\s*(```|~~~)/.test(plain) ? plain.replace(FENCE, '') : plain
}

/** Says what may have led to a mistake at a place of the text: something in its line that looks right and is not. It quotes nothing. */
export function slipNear(text: string, offset: number): string | undefined {
  const [line = ''] = text.slice(text.lastIndexOf('\n', offset - 1) + 1).split('\n', 1)
  if (line.startsWith('```')) return 'a code fence'
  return NO_SPACE.test(line) ? 'no space after the colon' : (unfilledIn(line.trim()) ?? describeSlip(line.trim(), true))
}
