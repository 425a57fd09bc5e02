import { RollcallError } from '../../core/common/error.ts'
import { printLines } from './print.ts'

// The user can correct these errors in the command line or in the config. They have the exit code 2, all others 1.
const WRONG_USE = new Set(['config', 'usage', 'auth_not_configured'])

/** Prints an error on stderr and returns the exit code. With `debug`, it prints the stack of an unexpected error. */
export function explain(error: unknown, { debug = false }: { debug?: boolean | undefined }): number {
  if (error instanceof RollcallError) {
    printLines([error.message], process.stderr)
    return WRONG_USE.has(error.code) ? 2 : 1
  }
  const { message, stack } = error instanceof Error ? error : new Error(String(error))
  const text = debug ? String(stack) : `[rollcall] a bug: ${message}; --debug shows where, please report it`
  printLines(text.split('\n'), process.stderr)
  return 1
}
