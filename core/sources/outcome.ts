import { type ErrorCode, RollcallError } from '../common/error.ts'
import { excerpt, joinMessages } from '../common/excerpt.ts'
import { type Member, mergeMembers, up } from '../model/member.ts'
import { readName } from '../model/parse-name.ts'
import { newestIncarnations } from './newest-incarnation.ts'

/** The members in one answer, and warnings that say why there may be more. */
export interface ParsedResponse {
  readonly members: readonly Member[]
  readonly warnings: readonly string[]
  /** How the answer says that there is no node. Only used if it has no members and no warnings. */
  readonly nobody?: readonly EmptyReason[] | undefined
  /** What a reader should know about an answer with members, for example the name under which they were found. */
  readonly note?: string | undefined
  /** The answer has as many entries as it can have, so there may be more. */
  readonly isFull?: boolean | undefined
}

/** How an answer says that there is no node: `NXDOMAIN for A web.internal from udp://10.0.0.2:53`. */
export interface EmptyReason {
  readonly reason: string
  /** A code for programs, if a source has several ways to say this. */
  readonly code?: ErrorCode
}

/** The part of an observation that lists the members. */
export type Outcome =
  | { outcome: 'complete'; members: Member[]; reason?: string; code?: string }
  | { outcome: 'partial'; members: Member[]; reason: string }

const MAX_REASONS = 3

/**
 * Makes the outcome of an answer: `partial` if it has warnings, else `complete`. Members are sorted, each once, so that equal answers give
 * equal arrays.
 */
export function outcomeOf({ members, warnings, nobody = [], note }: ParsedResponse): Outcome {
  const sorted = mergeMembers([newestIncarnations(members)])
  if (warnings.length > 0) return { outcome: 'partial', members: sorted, reason: summaryOf(warnings) }
  if (sorted.length > 0 || nobody.length === 0) {
    return { outcome: 'complete', members: sorted, ...(note !== undefined && { reason: note }) }
  }
  const code = nobody.find((each) => each.code !== undefined)?.code
  const reason = summaryOf(nobody.map((each) => each.reason))
  return { outcome: 'complete', members: sorted, reason, ...(code !== undefined && { code }) }
}

/** Merges the answers of several servers. A failure becomes a warning. Throws the first failure if all failed. */
export function together(parts: readonly (ParsedResponse | RollcallError)[]): ParsedResponse {
  const answers = parts.filter((part): part is ParsedResponse => !(part instanceof RollcallError))
  const [first] = parts
  if (answers.length === 0 && first instanceof RollcallError) throw first
  const notes = answers.flatMap(({ note }) => note ?? [])
  return {
    isFull: answers.some(({ isFull }) => isFull),
    members: answers.flatMap(({ members }) => members),
    warnings: parts.flatMap((part) => (part instanceof RollcallError ? part.message : part.warnings)),
    nobody: answers.flatMap(({ nobody = [] }) => nobody),
    note: notes.length > 0 ? summaryOf(notes) : undefined,
  }
}

/**
 * Collects the results for the entries of an answer: a member, a text that says why the entry is left out, or undefined for an entry that
 * is not a member. Throws `bad_answer` if there are warnings but no member: this must not count as an empty list.
 */
export function collect(entries: readonly (Member | string | undefined)[]): ParsedResponse {
  const members = entries.filter((entry) => typeof entry === 'object')
  const warnings = entries.filter((entry) => typeof entry === 'string')
  if (members.length === 0 && warnings.length > 0) throw new RollcallError('bad_answer', summaryOf(warnings))
  return { members, warnings }
}

/** Makes a member of a written name, or a text that says why it is no name. */
export function memberNamed(written: string, part: string): Member | string {
  const node = readName(written)
  return node === undefined ? `[${part}] expected a node name, got ${excerpt(written)}` : up(node)
}

/** Joins the first few of these texts, each once. */
function summaryOf(warnings: readonly string[]): string {
  const reasons = [...new Set(warnings)].sort()
  const more = reasons.length - MAX_REASONS
  const named = joinMessages(reasons.slice(0, MAX_REASONS))
  return more > 0 ? `${named}; and ${more} more` : named
}
