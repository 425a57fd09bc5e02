// Turns what a plugin returns or yields into an observation that the core can trust.
import { RollcallError } from '../../core/common/error.ts'
import { excerpt } from '../../core/common/excerpt.ts'
import { type Observation, up } from '../../core/model/member.ts'
import { remarksShape } from '../../core/model/member-schema.ts'
import { remarksOf } from '../../core/model/notice.ts'
import { readEntries } from '../../core/sources/entries.ts'
import { requireObservation } from '../../sources/shared/poll.ts'

/** Checks the members of a result. An invalid entry is skipped, and makes the result `partial`. */
export function checkResult(result: unknown, { source, at }: { source: string; at: number }): Observation {
  const observation = requireObservation(asObservation(result, source, at), source)
  const { members, warning } = readEntries(observation.members ?? [])
  if (observation.outcome === 'failed') {
    return observation.members === undefined ? observation : { ...observation, members }
  }
  if (warning === undefined) {
    const isEmpty = observation.outcome === 'complete' && members.length === 0
    return { ...(isEmpty && { reason: 'the plugin lists no node' }), ...observation, members }
  }
  if (members.length === 0) {
    throw new RollcallError('bad_observation', `Plugin ${source} returned no valid node: ${warning}`)
  }
  return { source, at: observation.at, outcome: 'partial', members, reason: warning }
}

function asObservation(result: unknown, source: string, at: number): unknown {
  if (Array.isArray(result)) return { source, at, outcome: 'complete', members: Array.from(result, asMember) }
  if (typeof result === 'object' && result !== null && 'outcome' in result) return withCheckedNotices(result)
  const advice = 'Return an array of node names or members, or an observation. See docs/guides/plugins.md.'
  throw new RollcallError('bad_observation', `Plugin ${source} returned ${excerpt(result)}. ${advice}`)
}

/** A plugin may have its own data in a field `notices`. They are rollcall's only if `reason` is their summary. */
function withCheckedNotices({
  notices: given,
  ...observation
}: object & { notices?: unknown; reason?: unknown }): object {
  const notices = remarksShape.notices.safeParse(given).data ?? []
  const areOurs = notices.length > 0 && remarksOf(notices).reason === observation.reason
  return areOurs ? { ...observation, notices } : observation
}

function asMember(entry: unknown): unknown {
  if (typeof entry === 'string') return up(entry)
  if (typeof entry !== 'object' || entry === null || !('node' in entry)) return entry
  return { ...entry, status: (entry as { status?: unknown }).status ?? 'up' }
}
