// Turns what a plugin returns or yields into an observation that the core can trust.
import { RollcallError } from '../../core/common/error.ts'
import { excerpt } from '../../core/common/excerpt.ts'
import { type Observation, up } from '../../core/model/member.ts'
import { remarksShape } from '../../core/model/member-schema.ts'
import { NOTICE_KINDS, noticesOf, remarksOf } from '../../core/model/notice.ts'
import { readEntries } from '../../core/sources/entries.ts'
import { requireObservation } from '../../sources/shared/poll.ts'

/** Checks the members of a result. An invalid entry is skipped, and makes the result `partial`. */
export function checkResult(result: unknown, { source, at }: { source: string; at: number }): Observation {
  const observation = withRemarks(requireObservation(asObservation(result, source, at), source), source)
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
  const { notices } = observation
  const remarks = notices && remarksOf([...notices, { kind: 'partial', message: warning }])
  return { source, at: observation.at, outcome: 'partial', members, reason: warning, ...remarks }
}

function asObservation(result: unknown, source: string, at: number): unknown {
  if (Array.isArray(result)) return { source, at, outcome: 'complete', members: Array.from(result, asMember) }
  if (typeof result === 'object' && result !== null && 'outcome' in result) return result
  const advice = 'Return an array of node names or members, or an observation. See docs/guides/plugins.md.'
  throw new RollcallError('bad_observation', `Plugin ${source} returned ${excerpt(result)}. ${advice}`)
}

/** Derives `reason` and `code` from the plugin's notices. Throws `bad_observation` if they are invalid. */
function withRemarks(observation: Observation, source: string): Observation {
  if (observation.outcome === 'failed') return observation
  const { notices: given, ...rest } = observation
  const { success, data: notices = [] } = remarksShape.notices.safeParse(given)
  if (!success) {
    const advice = `Return a list of { kind, code?, message }, where kind is one of ${NOTICE_KINDS.join(', ')}.`
    throw new RollcallError(
      'bad_observation',
      `Plugin ${source} returned invalid notices: ${excerpt(given)}. ${advice}`,
    )
  }
  if (notices.length === 0) return rest
  // Reports show only the notices, so a `reason` that they do not repeat becomes one of them.
  const isRepeated = rest.reason === remarksOf(notices).reason || notices.some(({ message }) => message === rest.reason)
  const own = !rest.reason || isRepeated ? [] : noticesOf(rest, rest.members.length)
  return { ...rest, ...remarksOf([...own, ...notices]) }
}

function asMember(entry: unknown): unknown {
  if (typeof entry === 'string') return up(entry)
  if (typeof entry !== 'object' || entry === null || !('node' in entry)) return entry
  return { ...entry, status: (entry as { status?: unknown }).status ?? 'up' }
}
