// The first step of a plan: applies a source's observations to what the state remembers about that source. Nothing is disconnected here.
// This step only counts for how long each node has been missing, and disconnect.ts decides from that count. The count grows only with a
// response that is complete, newer than the last one (response-age.ts) and not suspect (suspect.ts).
import { limitMembers, type Member, type Observation } from '../model/member.ts'
import type { NodeName } from '../model/node-name.ts'
import { upstreamErrorOf } from '../model/notice.ts'
import { addUnknownMembers, replaceMembers } from './member-list.ts'
import { dateResponse, reportSlowSource, type ResponseAge } from './response-age.ts'
import { NO_MISSES, periodOf, type SourceState, type TopologyState, update } from './state.ts'
import { whySuspect } from './suspect.ts'
import type { ObserveContext } from './types.ts'

type FailedObservation = Observation & { outcome: 'failed' }
type SuccessfulObservation = Exclude<Observation, { outcome: 'failed' }>

/**
 * Applies one observation to the state of its source. A `complete` response replaces the member list. A `partial` or suspect one only adds
 * to it, and a `failed` one keeps it. An observation that was applied before changes nothing, and a cached copy removes no node.
 */
export function applyObservation(source: SourceState, observation: Observation, context: ObserveContext): void {
  const { now } = context.input
  const { at } = observation
  if (wasApplied(source, at, now)) return
  // A listed address without a node is part of the member list, which a failure keeps.
  const vacancy = source.notices?.find(({ code }) => code === 'address_without_node')
  update(source, { at: Math.min(at, now), reason: undefined, code: undefined, notices: vacancy && [vacancy] })
  if (at > now) source.ahead = at
  if (observation.outcome === 'failed') applyFailure(source, observation, context)
  else applySuccess(source, observation, context)
}

/** Whether the source has had an observation of this time or a later one. */
function wasApplied(source: SourceState, at: number, now: number): boolean {
  const isInFuture = at > now
  if (isInFuture && at <= (source.ahead ?? -Infinity)) return true
  return Math.min(at, now) <= (source.at ?? -Infinity)
}

function applyFailure(source: SourceState, { error, members }: FailedObservation, context: ObserveContext): void {
  const { code, message } = error
  const isReported = source.outcome === 'failed' && source.error?.code === code
  if (!isReported) {
    const fallback = source.answeredAt === undefined ? '' : ', keeping its last response'
    context.emit('source_failed', `source failed (${code})${fallback}: ${message}`)
  }
  update(source, { outcome: 'failed', error: { code, message } })
  addUnknownMembers(source, members ?? [], 'node listed in a stale response', context)
}

function applySuccess(source: SourceState, observation: SuccessfulObservation, context: ObserveContext): void {
  const age = dateResponse(source, observation, context)
  const hasRecovered = source.outcome === 'failed'
  // The first response after a failure counts whatever its age: there is no better one.
  if (age.kind === 'older' && !hasRecovered) {
    return addUnknownMembers(source, observation.members, 'node listed in an older response', context)
  }
  const periodMs = periodOf([source], context.intervalMs)
  reportSlowSource(source, periodMs, context)
  const error = upstreamErrorOf(observation)
  if (error === undefined && (hasRecovered || source.error)) context.emit('source_recovered', 'source recovered')
  if (error !== undefined && error.code !== source.error?.code)
    context.emit('source_failed', `source failed (${error.code}): ${error.message}`)

  const { members, isComplete } = truncate(source, observation, context)
  replaceMembers(source, members, { ...context, isComplete, isCopy: age.kind === 'copy' })
  // Partial responses are checked too. By the next complete one, a node that was listed again may have stopped and been forgotten.
  const suspicion = whySuspect(source, observation, { ...context, periodMs })
  recordTrust(source, observation, isComplete ? suspicion : undefined, context)
  if (isComplete && source.doubted) resetMissCounts({ source })
  else if (isComplete) countMisses(source, age, periodMs)

  source.outcome = isComplete ? 'complete' : 'partial'
  if (age.kind === 'new') source.statedAt = age.statedAt
  const listens = observation.outcome === 'partial' && observation.listens ? true : undefined
  update(source, { listens, error, answeredAt: source.at, answeredClock: context.clock })
}

/** Truncates a response at `maxMembers`. A truncated response is not complete. */
function truncate(
  source: SourceState,
  { members, outcome }: SuccessfulObservation,
  { policy: { maxMembers }, emit }: ObserveContext,
): { members: readonly Member[]; isComplete: boolean } {
  const { members: kept, isTruncated } = limitMembers(members, maxMembers)
  if (isTruncated && source.outcome !== 'partial') {
    emit('members_skipped', `source listed ${members.length} members; ignoring those beyond maxMembers (${maxMembers})`)
  }
  return { members: kept, isComplete: outcome === 'complete' && !isTruncated }
}

/** Stores whether the response is suspect, with the source's own notices, and reports a change of trust. */
function recordTrust(
  source: SourceState,
  { reason, code, notices }: SuccessfulObservation,
  suspicion: string | undefined,
  { emit }: ObserveContext,
): void {
  const isSuspect = suspicion !== undefined
  if (source.doubted && !isSuspect) emit('source_trusted', 'source is trusted again')
  if (!source.doubted && isSuspect) {
    emit('source_doubted', `ignoring a suspect response for removals: ${suspicion}${reason ? ` (${reason})` : ''}`)
  }
  update(source, { reason: reason || undefined, code: code || undefined, notices })
  update(source, { doubted: isSuspect ? true : undefined })
}

/** Adds a trusted response to the count of every node that it does not list. A cached copy adds nothing. */
function countMisses(source: SourceState, { kind, statedAt, toleranceMs }: ResponseAge, periodMs: number): void {
  if (kind !== 'new') return
  const previousAt = source.statedAt ?? source.answeredAt ?? statedAt
  const elapsedMs = Math.max(0, Math.min(statedAt - previousAt, periodMs + toleranceMs))
  for (const [node, missing] of Object.entries(source.missing)) {
    // Two responses may be further apart than their estimated dates say, so the first miss counts as the tolerance. Otherwise three TTLs
    // would add up to less than the grace period, and a removal would take one TTL more.
    const addedMs = missing.misses > 0 ? elapsedMs : toleranceMs
    // Make a new object: the old one belongs to the caller's state.
    source.missing[node] = { ...missing, misses: missing.misses + 1, missedMs: missing.missedMs + addedMs }
  }
}

/** Restarts the grace period of missing nodes: of all of them, or of those that `includes` accepts. */
export function resetMissCounts(sources: TopologyState['sources'], includes = (_node: NodeName) => true): void {
  for (const { missing } of Object.values(sources)) {
    for (const [node, entry] of Object.entries(missing)) if (includes(node)) missing[node] = { ...entry, ...NO_MISSES }
  }
}
