import { printable, printableJson } from '../../core/common/excerpt.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { CommandResult } from '../../agent/server/control-client.ts'

/** The exit code for an error that the user can correct in the command line or in the config. Any other has 1. */
export const USAGE_EXIT_CODE = 2
const USAGE_ERRORS = new Set(['config', 'usage', 'auth_not_configured'])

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

/** Prints the warning in the result of a command to the agent, if it has one. */
export function printWarning(result: unknown): void {
  const { warning } = (result ?? {}) as CommandResult
  if (warning !== undefined) printLines([`Warning: ${warning}`], process.stderr)
}

/** Prints one JSON document for a program. */
export function printJson(document: object): void {
  writeStdout(`${printableJson(JSON.stringify(document, undefined, 2))}\n`)
}

/** Prints an error on stderr and returns the exit code. With `debug`, it prints the stack trace of an unexpected error. */
export function printError(error: unknown, { debug = false }: { debug?: boolean | undefined }): number {
  if (error instanceof RollcallError) {
    printLines([error.message], process.stderr)
    return USAGE_ERRORS.has(error.code) ? USAGE_EXIT_CODE : 1
  }
  const { message, stack } = error instanceof Error ? error : new Error(String(error))
  const text = debug
    ? String(stack)
    : `Internal error: ${message}. Please report this bug, with the stack trace from --debug.`
  printLines(text.split('\n'), process.stderr)
  return 1
}
