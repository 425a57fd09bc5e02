import { printable, printableJson } from '../../core/common/excerpt.ts'

/** Prints lines for a person. Replaces control and invisible characters by `?`: text from a source or a peer must not control the terminal. */
export function printLines(lines: readonly string[], stream: NodeJS.WriteStream = process.stdout): void {
  stream.write(lines.map((line) => `${printable(line)}\n`).join(''))
}

/** Prints one JSON document for a program. */
export function printJson(document: object): void {
  process.stdout.write(`${printableJson(JSON.stringify(document, undefined, 2))}\n`)
}
