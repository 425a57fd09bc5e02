import { printable, printableJson } from '../../core/common/excerpt.ts'

let reservedWrite: typeof process.stdout.write | undefined

/** From now on, only {@link writeStdout} writes to stdout. What other code prints, such as a plugin's `console.log`, goes to stderr. */
export function reserveStdout(): void {
  reservedWrite = process.stdout.write.bind(process.stdout)
  process.stdout.write = process.stderr.write.bind(process.stderr)
}

/** Writes the command's own output. */
export function writeStdout(text: string, onWritten?: (error?: Error | null) => void): void {
  if (reservedWrite === undefined) process.stdout.write(text, onWritten)
  else reservedWrite(text, onWritten)
}

/** Prints lines for a person. Replaces control and invisible characters by `?`: text from a source or a peer must not control the terminal. */
export function printLines(lines: readonly string[], stream?: NodeJS.WriteStream): void {
  const text = lines.map((line) => `${printable(line)}\n`).join('')
  if (stream === undefined) writeStdout(text)
  else stream.write(text)
}

/** Prints one JSON document for a program. */
export function printJson(document: object): void {
  writeStdout(`${printableJson(JSON.stringify(document, undefined, 2))}\n`)
}
