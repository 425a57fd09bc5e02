import { RollcallError } from '../../core/common/error.ts'
import { printLines } from './print.ts'

// The user can correct these errors in the command line or in the config. They exit with 2, all others with 1.
const USAGE_ERRORS = new Set(['config', 'usage', 'auth_not_configured'])

/** Prints an error on stderr and returns the exit code. With `debug`, it prints the stack trace of an unexpected error. */
export function printError(error: unknown, { debug = false }: { debug?: boolean | undefined }): number {
  if (error instanceof RollcallError) {
    printLines([error.message], process.stderr)
    return USAGE_ERRORS.has(error.code) ? 2 : 1
  }
  const { message, stack } = error instanceof Error ? error : new Error(String(error))
  const text = debug
    ? String(stack)
    : `Internal error: ${message}. Please report this bug, with the stack trace from --debug.`
  printLines(text.split('\n'), process.stderr)
  return 1
}
