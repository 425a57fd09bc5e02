import type { ErrorInfo } from '../common/error.ts'
import { joinMessages } from '../common/excerpt.ts'

/** The kinds of a {@link Notice}. */
export const NOTICE_KINDS = ['partial', 'empty', 'warning', 'info'] as const

/**
 * Something that a source says about its response, such as why it is incomplete. The kinds are:
 * - `partial`: why the list may be incomplete.
 * - `empty`: why the list is empty, such as NXDOMAIN.
 * - `warning`: something to check, such as a listed address without a node.
 * - `info`: anything else, such as the full name under which a short DNS query was found.
 */
export interface Notice {
  kind: (typeof NOTICE_KINDS)[number]
  /** A stable code for programs, if there is one. */
  code?: string | undefined
  message: string
}

/** What a response reports besides its members. `reason` and `code` summarize the notices: all their messages, and the first code. */
export interface Remarks {
  reason?: string
  code?: string
  notices?: Notice[]
}

/**
 * Returns the notices of a response. A source with only one thing to say may set `reason` and `code` alone. The outcome and the number of members
 * then determine the kind.
 */
export function noticesOf(
  { outcome, reason, code, notices }: Remarks & { outcome?: string },
  members: number,
): Notice[] {
  if (notices !== undefined) return notices
  const message = reason || code
  if (!message) return []
  const notice = (kind: Notice['kind']) => [{ kind, ...(code && { code }), message }]
  if (outcome === 'partial') return notice('partial')
  if (members === 0) return notice('empty')
  return notice(code ? 'warning' : 'info')
}

/** The notice of a discovery function's response that lacks the members of a failing source. */
export function upstreamNotice(message: string): Notice {
  return { kind: 'partial', code: 'stale', message }
}

/** The error in an {@link upstreamNotice}. It is reported like a failed lookup, but the response's members count. */
export function upstreamErrorOf({ notices }: Remarks): ErrorInfo | undefined {
  const notice = notices?.find(({ kind, code }) => kind === 'partial' && code === 'stale')
  return notice && { code: 'stale', message: notice.message }
}

/** The fields of a response with these notices. */
export function remarksOf(notices: Notice[]): Remarks {
  if (notices.length === 0) return {}
  const code = notices.find((notice) => notice.code !== undefined)?.code
  const reason = joinMessages(notices.map(({ message }) => message))
  return { reason, ...(code !== undefined && { code }), notices }
}
