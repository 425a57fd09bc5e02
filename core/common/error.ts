// The error type of rollcall, and its form as plain data. This directory holds the small helpers that every layer uses; it imports no other.
import type { DialErrorCode, ErrorCode } from './error-code.ts'
import { excerpt, hideCredentials } from './excerpt.ts'

export type { DialErrorCode, ErrorCode }

/** An {@link ErrorCode}, which editors complete, or a code from a user's program or another version of rollcall. */
// A plain `string` would absorb the union.
type AnyCode = ErrorCode | (string & {})

interface Details {
  cause?: unknown
  retryAfterMs?: number | undefined
}

/** An error as plain data, for JSON documents, stored state and reports. */
export interface ErrorInfo {
  code: AnyCode
  message: string
}

/**
 * The one error type of rollcall. Programs read `code`, which is stable. People read the message: its first sentence says what failed, and the
 * rest what to do.
 *
 * @example
 * throw new RollcallError('unreachable', 'Cannot reach the inventory at 10.0.0.9:8080. Check that it is running.')
 */
export class RollcallError extends Error {
  override readonly name = 'RollcallError'
  /** An {@link ErrorCode}, or a code from a user's program or from another version of rollcall. */
  readonly code: AnyCode
  /** How long the server asked to wait before the next request, in ms. */
  readonly retryAfterMs: number | undefined

  constructor(code: ErrorCode, message: string, options: Details = {}) {
    super(hideCredentials(message), options)
    this.code = code
    this.retryAfterMs = options.retryAfterMs
  }
}

/**
 * The error that rollcall throws, with a stable `code`. This is the class above, typed to accept any code, because
 * users' plugins and distributions have their own. rollcall itself uses it only to pass on a code that it was given.
 */
export const AnyCodeError = RollcallError as typeof RollcallError &
  (new (
    code: AnyCode,
    message: string,
    options?: Details,
  ) => RollcallError)
// An error from rollcall, or from a user's program.
export type AnyCodeError = RollcallError

/**
 * Converts any thrown value to plain data, as sent over HTTP. The code is that of a {@link RollcallError}, or else `internal`.
 *
 * @example
 * describeError(new Error('boom')) // { code: 'internal', message: 'boom' }
 */
export function describeError(error: unknown): ErrorInfo & { retryAfterMs?: number } {
  if (!(error instanceof RollcallError)) return describeError(new RollcallError('internal', messageOf(error)))
  const { code, message, retryAfterMs } = error
  return { code, message, ...(retryAfterMs !== undefined && { retryAfterMs }) }
}

function messageOf(thrown: unknown): string {
  try {
    return String(thrown instanceof Error ? thrown.message : thrown)
  } catch {
    // An object without a prototype cannot be converted to a string.
    return excerpt(thrown)
  }
}
