import { readFileSync, statSync } from 'node:fs'
import { RollcallError } from '../../core/common/error.ts'
import { decodeUtf8 } from '../../runtime/utf8.ts'
import { findValueProblem } from '../../runtime/value-file.ts'

// A cookie is an atom of at most 255 characters. This leaves room for line breaks and characters beyond ASCII.
const MAX_BYTES = 1_024

/**
 * Reads the cookie from a file. Throws `config` if the file cannot be read or has no cookie.
 *
 * A file with a trailing line break is ambiguous, so both cookies are returned, the trimmed one first. `erl` drops the line break when it reads
 * such a file, but a release keeps it when the same Kubernetes Secret is in RELEASE_COOKIE.
 */
export function readCookieFile(file: string): [string, ...string[]] {
  const bytes = readSmallFile(file)
  const trimmed = decodeUtf8(bytes)?.trim()
  if (trimmed === undefined) throw unusable(file, 'is not UTF-8 text')
  const problem = findValueProblem(trimmed)
  if (problem !== undefined) throw unusable(file, problem)
  const exact = bytes.toString()
  return exact !== trimmed && exact.startsWith(trimmed) ? [trimmed, exact] : [trimmed]
}

function readSmallFile(file: string): Buffer {
  try {
    // A pipe or a device may never end.
    const found = statSync(file)
    if (found.isFile() && found.size <= MAX_BYTES) return readFileSync(file)
  } catch (cause) {
    throw unusable(file, `cannot be read (${(cause as NodeJS.ErrnoException).code})`, cause)
  }
  throw unusable(file, `is not a regular file of at most ${MAX_BYTES} bytes`)
}

function unusable(file: string, why: string, cause?: unknown): RollcallError {
  const message = `distribution.beam.cookieFile: ${file} ${why}. It must contain the cookie and nothing else.`
  return new RollcallError('config', message, { cause })
}
