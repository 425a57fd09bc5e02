// Reads the numbered steps that `init worker`, `init lambda` and `token` print.
import assert from 'node:assert/strict'

/** The commands or the code below the first sentence that begins with this pattern, without their indentation. */
export function linesBelow(printed: string, heading: string): string[] {
  const pattern = new RegExp(`^(?:\\d\\. | {3})${heading}.*\\n((?: {5}.*\\n)+)`, 'm')
  const [, lines] = pattern.exec(`${printed}\n`) ?? assert.fail(`No step begins with ${heading}:\n${printed}`)
  return lines.replaceAll(/^ {5}/gm, '').trimEnd().split('\n')
}
