import { diffAnswer } from './diff.ts'
import { excerpt } from '../common/excerpt.ts'
import type { Member, MemberUpdate, Observation } from '../model/member.ts'
import { matchesMeshTarget, type MeshShape } from '../model/mesh-shape.ts'
import { isNodeName, type NodeName } from '../model/node-name.ts'
import type { PlanContext, Emit } from './types.ts'
import { confirmOf, graceOf, type Policy } from '../model/policy.ts'
import { type Missing, periodOf, type SourceState, type TopologyState, update } from './state.ts'

/** What `fold` needs beside the source and the observation. */
export interface FoldContext extends Pick<PlanContext, 'input' | 'linked' | 'fresh' | 'renewed'> {
  readonly clock: number
  readonly intervalMs: number
  readonly policy: Policy
  readonly mesh: MeshShape
  /** Adds an event about the source. */
  readonly emit: Emit
}

/**
 * Folds one observation into the state of its source. A `complete` answer replaces the list. A `partial` answer, or a `complete` one in
 * doubt, only adds to it. A `failed` one keeps it. An observation that was counted before changes nothing, and an old copy of an answer
 * removes no node.
 */
export function fold(source: SourceState, observation: Observation, context: FoldContext): void {
  const { emit, clock, policy, intervalMs } = context
  const { now } = context.input
  const { at } = observation
  const isCounted = Math.min(at, now) <= (source.at ?? -Infinity) || (at > now && at <= (source.ahead ?? -Infinity))
  if (isCounted) return
  update(source, { at: Math.min(at, now), reason: undefined, code: undefined, notices: undefined })
  if (at > now) source.ahead = at
  if (observation.outcome === 'failed') {
    const { code, message } = observation.error
    const isKnown = source.outcome === 'failed' && source.error?.code === code
    const fallback = source.answeredAt === undefined ? '' : '; its last answer still counts'
    if (!isKnown) emit('source_failed', `${message} (${code})${fallback}`)
    update(source, { outcome: 'failed', error: { code, message } })
    return learn(source, observation.members ?? [], 'listed in a stale answer', context)
  }

  const { statedAt, age, blurMs } = dateStatement(source, observation, context)
  // The first answer after a failure counts whatever its age: there is no better one.
  if (age === 'older' && source.outcome !== 'failed') {
    return learn(source, observation.members, 'listed in an older answer', context)
  }
  const isNew = age === 'new'
  const periodMs = periodOf([source], intervalMs)
  noteSlow(source, periodMs, context)
  if (source.outcome === 'failed') emit('source_recovered', 'it answers again')
  const count = observation.members.length
  const tooMany = count > policy.maxMembers
  const complete = observation.outcome === 'complete' && !tooMany
  if (tooMany && source.outcome !== 'partial') {
    const message = `it listed ${count} members, more than maxMembers ${policy.maxMembers}: the rest is not read`
    emit('members_skipped', message)
  }
  const members = tooMany ? observation.members.slice(0, policy.maxMembers) : observation.members
  readResponse(source, members, { ...context, complete, isCopy: age === 'copy' })
  // Partial answers are checked too. When the next complete answer comes, a node that was brought back may be stopped and forgotten.
  const found = doubtOf(source, observation, { ...context, periodMs })
  const doubt = complete ? found : undefined
  const { reason, code, notices } = observation
  if (doubt === undefined && source.doubted) emit('source_trusted', 'its answers are trusted again')
  if (doubt !== undefined && !source.doubted) {
    emit('source_doubted', `${doubt}${reason ? ` (${reason})` : ''}; no node is removed because of this answer`)
  }
  update(source, { reason: reason || undefined, code: code || undefined, notices })
  update(source, { doubted: doubt !== undefined || undefined })
  if (complete) {
    const before = source.statedAt ?? source.answeredAt ?? statedAt
    // Two statements may be further apart than their dates say. Without `blurMs`, three TTLs would be less than the grace, and a removal
    // would take one TTL more.
    const firstMs = isNew ? blurMs : 0
    const elapsedMs = isNew ? Math.max(0, Math.min(statedAt - before, periodMs + blurMs)) : 0
    for (const [node, missing] of Object.entries(source.missing)) {
      const { misses, missedMs } = missing
      const counted = { misses: misses + Number(isNew), missedMs: missedMs + (misses > 0 ? elapsedMs : firstMs) }
      // Make a new object: the old one belongs to the caller's state.
      source.missing[node] = { ...missing, ...(doubt === undefined ? counted : NO_MISSES) }
    }
  }
  source.outcome = complete ? 'complete' : 'partial'
  if (isNew) source.statedAt = statedAt
  const listens = observation.outcome === 'partial' && observation.listens ? true : undefined
  update(source, { listens, error: undefined, answeredAt: source.at, answeredClock: clock })
}

// TTLs are whole seconds, so two copies of one answer may seem up to a second apart. The network adds to it.
const SAME_STATEMENT_MS = 2_000
// An answer that claims to hold for longer than a day is a mistake. It would keep a removed node for as long.
const MAX_HOLD_MS = 86_400_000

/**
 * Works out when the origin made the statement that an observation repeats. Example: a cache keeps answers for 60 s, and this answer holds
 * for 20 s more, so the statement is 40 s old. The error is at most `blurMs`. `copy`: the observation repeats the last counted statement.
 * `older`: its statement was made before that one.
 */
function dateStatement(
  source: SourceState,
  { at, holdsMs = 0 }: Observation,
  { clock, intervalMs, input, policy }: FoldContext,
): { statedAt: number; age: 'new' | 'copy' | 'older'; blurMs: number } {
  const leftMs = Math.max(0, Math.min(holdsMs, MAX_HOLD_MS))
  const { ms, beforeMs, sinceClock } = source.hold ?? { ms: 0, beforeMs: 0, sinceClock: clock }
  // There are two windows, so that a lowered TTL takes effect soon, but a single low value does not.
  // None ends while a removal is pending: old copies from several caches look like a lowered TTL, and would make it come early.
  const heldMs = Math.max(ms, beforeMs)
  const isPending = ({ linked, missedMs }: Missing) => linked && missedMs > 0 && missedMs < confirmOf(policy, heldMs)
  const isOver = clock - sinceClock > heldMs + 2 * intervalMs && !Object.values(source.missing).some(isPending)
  const hold = isOver
    ? { ms: leftMs, beforeMs: ms, sinceClock: clock }
    : { ms: Math.max(ms, leftMs), beforeMs, sinceClock }
  const holdMs = Math.max(hold.ms, hold.beforeMs)
  update(source, { hold: holdMs > 0 ? hold : undefined })
  const statedAt = Math.min(at, input.now) - (holdMs - leftMs)
  const laterMs = statedAt - (source.statedAt ?? -Infinity)
  const blurMs = Math.min(SAME_STATEMENT_MS, holdMs / 2)
  return { statedAt, age: laterMs > blurMs ? 'new' : laterMs < -blurMs ? 'older' : 'copy', blurMs }
}

/** Reports once that the answers hold for so long that a removal takes longer than `grace`. */
function noteSlow(source: SourceState, periodMs: number, { policy, intervalMs, emit }: FoldContext): void {
  const isSlow = periodMs > intervalMs && graceOf(policy, periodMs) > policy.grace
  if (isSlow && !source.slow) {
    const [holdS, graceMin] = [Math.round(periodMs / 1_000), Math.round(graceOf(policy, periodMs) / 6_000) / 10]
    emit('source_slow', `its answers hold for ${holdS} s: a removal takes at least ${graceMin} min`)
  }
  update(source, { slow: isSlow || undefined })
}

const NO_MISSES = { misses: 0, missedMs: 0 }

/** Counts the time for which the sources omit these nodes from zero again. */
export function countAnew(sources: TopologyState['sources'], isAmong = (_node: NodeName) => true): void {
  for (const { missing } of Object.values(sources)) {
    for (const [node, left] of Object.entries(missing)) if (isAmong(node)) missing[node] = { ...left, ...NO_MISSES }
  }
}

/** Adds the nodes of an old answer that were unknown so far. An old answer says nothing about other nodes. */
function learn(source: SourceState, members: readonly Member[], how: string, context: FoldContext): void {
  const { emit, fresh, clock, policy } = context
  const known = new Set(source.listed)
  source.details = { ...source.details }
  for (const member of members.slice(0, policy.maxMembers)) {
    const node = member?.node
    if (!isNodeName(node) || known.has(node) || Object.hasOwn(source.missing, node)) continue
    source.missing[node] = { namedClock: clock, ...NO_MISSES }
    adoptDetails(source, member, context)
    fresh.add(node)
    emit('member_listed', how, node)
  }
}

/**
 * Applies the updates that the last counted response may lack, even if their observation was counted before or is an older one from another
 * instance of a function. They add nodes and change details. They omit no node, so they never count toward a removal.
 */
export function applyUpdates(source: SourceState, updates: readonly MemberUpdate[], context: FoldContext): void {
  const newer = updates.filter(({ at, member }) => at >= (source.answeredAt ?? -Infinity) && isNodeName(member?.node))
  if (newer.length === 0) return
  const listed = new Set(source.listed)
  source.details = { ...source.details }
  for (const { member } of newer) {
    const isListed = listed.has(member.node)
    if (!isListed && listed.size >= context.policy.maxMembers) continue
    adoptDetails(source, member, context)
    if (!isListed) noteListed(source, member.node, context)
    listed.add(member.node)
  }
  if (listed.size > source.listed.length) source.listed = [...listed].sort()
}

/** `isCopy`: a cache repeats a statement that was counted before. */
type AnswerContext = FoldContext & { isCopy?: boolean; complete?: boolean }

function readResponse(source: SourceState, answer: readonly Member[], context: AnswerContext): void {
  const { clock, linked, emit, mesh } = context
  const nobodyLeaves = Object.keys(source.leavingClocks).length === 0
  const repeats = (each: Member) => nobodyLeaves && each?.status === 'up' && saysNoMore(each, source.details, mesh)
  // Most answers repeat the last one, and need no copy of the details.
  const isSame = (each: Member, index: number) => each?.node === source.listed[index] && repeats(each)
  if (answer.length === source.listed.length && !source.skipped && answer.every(isSame)) return
  const { members, listed, added, dropped, skipped } = diffAnswer(source.listed, answer)
  if (skipped.length > 0 && skipped.length !== source.skipped) {
    // Long enough for a name and the reason that `withDialable` puts after it.
    const first = excerpt(skipped[0], 330)
    emit('members_skipped', `${skipped.length} skipped: expected names that may be dialled, got ${first}`)
  }
  update(source, { skipped: skipped.length || undefined, listed, details: { ...source.details } })
  for (const member of members) if (!repeats(member) && isNodeName(member?.node)) adoptDetails(source, member, context)
  for (const node of added) noteListed(source, node, context)
  for (const node of dropped) {
    const missing: Missing = { namedClock: source.answeredClock ?? clock, ...NO_MISSES }
    // Only a complete answer can omit a node.
    source.missing[node] = context.complete && linked.has(node) ? { ...missing, linked: true } : missing
  }
}

function noteListed(source: SourceState, node: NodeName, { clock, fresh, renewed, emit }: FoldContext): void {
  const missing = source.missing[node]
  // A node with another id is another node: the source was right to omit the old one.
  if (missing?.linked && !renewed.has(node)) noteReturn(source, node, clock)
  delete source.missing[node]
  fresh.add(node)
  emit('member_listed', missing ? 'listed again' : 'listed', node)
}

function adoptDetails(source: SourceState, member: Member, context: AnswerContext): void {
  const { clock, renewed, emit, mesh, input, isCopy } = context
  const { node, status, id, address } = member
  const { details, leavingClocks } = source
  const before = details[node]
  const isNew = before?.id !== undefined && id !== undefined && before.id !== id
  if (isNew) {
    renewed.add(node)
    emit('member_renewed', 'listed with another id: a new node under an old name', node)
  }
  if (isNew || status === 'up') delete leavingClocks[node]
  // A cache may repeat what the source said of this node before it started again.
  const isFormer = isCopy && node === input.self
  if (status === 'leaving' && leavingClocks[node] === undefined && !isFormer) {
    leavingClocks[node] = clock
    emit('member_leaving', 'its source says that it is leaving', node)
  }
  if (saysNoMore(member, details, mesh)) return
  // A later answer may say less, for example no id. Keep the known details while the node has the same id.
  const { meant: _before, ...known } = (isNew ? undefined : before) ?? {}
  details[node] = {
    ...known,
    ...(id !== undefined && { id }),
    ...(address && { address }),
    ...(matchesMeshTarget(member, mesh) && { meant: true }),
  }
}

/** Whether a member has no id and no address beyond the known ones, and `to` of the mesh matches it as before. */
function saysNoMore(member: Member, details: SourceState['details'], mesh: MeshShape): boolean {
  const { node, id, address } = member
  if (mesh !== 'full' && matchesMeshTarget(member, mesh) !== (details[node]?.meant === true)) return false
  if (id === undefined && address === undefined) return true
  const known = details[node]
  if (id !== undefined && known?.id !== id) return false
  if (address === undefined) return true
  return known?.address?.host === address.host && known.address.port === address.port
}

function noteReturn(source: SourceState, node: NodeName, clock: number): void {
  const others = Object.entries(source.returnedClocks).filter(([other]) => other !== node)
  const latest = others.toSorted(([, a], [, b]) => b - a).slice(0, 1)
  source.returnedClocks = { ...Object.fromEntries(latest), [node]: clock }
}

/** Returns why a complete answer is in doubt, so that it removes no node; undefined if it is trusted. */
function doubtOf(
  source: SourceState,
  { members = [], most }: Observation,
  { input, clock, linked, policy, periodMs }: FoldContext & { periodMs: number },
): string | undefined {
  const confirm = confirmOf(policy, periodMs)
  const returns = Object.values(source.returnedClocks).filter((returned) => clock - returned < confirm)
  let until = source.doubtedUntilClock ?? 0
  // Two different nodes must return to start the doubt. During the doubt, each further return prolongs it.
  if (returns.length > (clock < until ? 0 : 1)) until = returns.reduce((a, b) => Math.max(a, b), 0) + confirm
  update(source, { doubtedUntilClock: clock < until ? until : undefined })
  if (clock < until) return 'it omits connected nodes and lists them again: it seems to list samples'
  if (!source.listed.some((node) => node !== input.self)) return 'it lists no other node'
  const leftOut = Object.entries(source.missing)
  if (members.length === most && leftOut.some(([, { namedClock }]) => clock - namedClock < confirm)) {
    return `it lists ${most} members, the most that it can, and left out others: there may be more`
  }
  const isConnected = (node: NodeName) => node !== input.self && linked.has(node)
  const isStrange = leftOut.some(([node]) => isConnected(node)) && !source.listed.some(isConnected)
  return isStrange ? 'it lists none of the members that are connected' : undefined
}
