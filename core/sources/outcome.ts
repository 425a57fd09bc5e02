// Turns a parsed response into the outcome of a lookup. The files in this directory are the pure half of each source: the schema of its options
// and the parser for its responses. The half that does I/O is in sources/ and agent/plugins/.
//
// All parsers follow one rule: a response that could not be read must never look like a shorter list, because that could remove nodes. An
// unreadable entry makes the outcome `partial`, and a response with only unreadable entries is an error.
import { type ErrorCode, RollcallError } from '../common/error.ts'
import { excerpt, joinMessages } from '../common/excerpt.ts'
import { type Member, mergeMembers, up } from '../model/member.ts'
import { readName } from '../model/parse-name.ts'
import { newestIncarnations } from './newest-incarnation.ts'

/** The members in one response, and warnings that say why there may be more. */
export interface ParsedResponse {
  readonly members: readonly Member[]
  readonly warnings: readonly string[]
  /** Why the response is empty. Only used if it has no members and no warnings. */
  readonly emptyReasons?: readonly EmptyReason[] | undefined
  /** What a reader should know about a response with members, for example the name under which they were found. */
  readonly note?: string | undefined
  /** The response has its maximum number of entries, so it may be truncated. */
  readonly isFull?: boolean | undefined
}

/** Why a response is empty: `NXDOMAIN for A web.internal from udp://10.0.0.2:53`. */
export interface EmptyReason {
  readonly reason: string
  /** A stable code, if the source can be empty for several reasons. */
  readonly code?: ErrorCode
}

/** The part of an observation that lists the members. */
export type Outcome =
  | { outcome: 'complete'; members: Member[]; reason?: string; code?: string }
  | { outcome: 'partial'; members: Member[]; reason: string }

const MAX_REASONS = 3

/**
 * Creates the outcome of a response: `partial` if it has warnings, else `complete`. Members are sorted, each once, so that equal responses give
 * equal arrays.
 */
export function outcomeOf({ members, warnings, emptyReasons = [], note }: ParsedResponse): Outcome {
  const sorted = mergeMembers([newestIncarnations(members)])
  if (warnings.length > 0) return { outcome: 'partial', members: sorted, reason: summaryOf(warnings) }
  if (sorted.length > 0 || emptyReasons.length === 0) {
    return { outcome: 'complete', members: sorted, ...(note !== undefined && { reason: note }) }
  }
  const code = emptyReasons.find((each) => each.code !== undefined)?.code
  const reason = summaryOf(emptyReasons.map((each) => each.reason))
  return { outcome: 'complete', members: sorted, reason, ...(code !== undefined && { code }) }
}

/** Merges the responses of several servers. A failure becomes a warning. Throws the first failure if all failed. */
export function together(parts: readonly (ParsedResponse | RollcallError)[]): ParsedResponse {
  const responses = parts.filter((part): part is ParsedResponse => !(part instanceof RollcallError))
  const [first] = parts
  if (responses.length === 0 && first instanceof RollcallError) throw first
  const notes = responses.flatMap(({ note }) => note ?? [])
  return {
    isFull: responses.some(({ isFull }) => isFull),
    members: responses.flatMap(({ members }) => members),
    warnings: parts.flatMap((part) => (part instanceof RollcallError ? part.message : part.warnings)),
    emptyReasons: responses.flatMap(({ emptyReasons = [] }) => emptyReasons),
    note: notes.length > 0 ? summaryOf(notes) : undefined,
  }
}

/**
 * Collects the results for the entries of a response: a member, a warning that says why the entry is skipped, or undefined for an entry that is
 * not a member. Throws `bad_answer` if there are warnings but no member: this must not count as an empty list.
 */
export function collect(entries: readonly (Member | string | undefined)[]): ParsedResponse {
  const members = entries.filter((entry) => typeof entry === 'object')
  const warnings = entries.filter((entry) => typeof entry === 'string')
  if (members.length === 0 && warnings.length > 0) throw new RollcallError('bad_answer', summaryOf(warnings))
  return { members, warnings }
}

/** Parses a node name into a member, or returns a warning. `origin` names what listed it, and starts the sentence. */
export function parseMember(raw: string, origin: string): Member | string {
  const node = readName(raw)
  return node === undefined ? `${origin} listed the invalid node name ${excerpt(raw)}.` : up(node)
}

/** Joins the first few distinct messages. */
function summaryOf(warnings: readonly string[]): string {
  const reasons = [...new Set(warnings)].sort()
  const more = reasons.length - MAX_REASONS
  const named = joinMessages(reasons.slice(0, MAX_REASONS))
  return more > 0 ? `${named} (and ${more} more)` : named
}
