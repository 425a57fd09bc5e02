import { readFileSync, statSync } from 'node:fs'
import { RollcallError } from '../../core/common/error.ts'
import { decodeUtf8 } from '../../runtime/utf8.ts'
import { findValueProblem } from '../../runtime/value-file.ts'

// A cookie is an atom of at most 255 characters. This leaves room for line breaks and characters beyond ASCII.
const MAX_BYTES = 1_024

type Fail = (problem: string, cause?: unknown) => RollcallError

/**
 * Reads the cookie from a file. Throws `config` if the file cannot be read or has no cookie.
 *
 * A file with a trailing line break is ambiguous, so both cookies are returned, the trimmed one first. `erl` drops the line break when it reads
 * such a file, but a release keeps it when the same Kubernetes Secret is in RELEASE_COOKIE.
 */
export function readCookieFile(file: string): [string, ...string[]] {
  const { text, exact } = readCookieText(file, (problem, cause) => {
    const message = `distribution.beam.cookieFile: ${file} ${problem}. It must contain the cookie and nothing else.`
    return new RollcallError('config', message, { cause })
  })
  const trimmed = text.trim()
  return exact !== trimmed && exact.startsWith(trimmed) ? [trimmed, exact] : [trimmed]
}

/** Reads a file with one cookie: decoded, and byte for byte. `fail` makes the error for a problem of the file. */
export function readCookieText(file: string, fail: Fail): { text: string; exact: string } {
  const bytes = readSmallFile(file, fail)
  const text = decodeUtf8(bytes)
  if (text === undefined) throw fail('is not UTF-8 text')
  const problem = findValueProblem(text.trim())
  if (problem !== undefined) throw fail(problem)
  return { text, exact: bytes.toString() }
}

function readSmallFile(file: string, fail: Fail): Buffer {
  try {
    // A pipe or a device may never end.
    const found = statSync(file)
    if (found.isFile() && found.size <= MAX_BYTES) return readFileSync(file)
  } catch (cause) {
    throw fail(`cannot be read (${(cause as NodeJS.ErrnoException).code})`, cause)
  }
  throw fail(`is not a regular file of at most ${MAX_BYTES} bytes`)
}
