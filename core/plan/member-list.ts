// Keeps a source's member list: which nodes it lists, which it has stopped listing, and each node's id, address and leaving status.
import { excerpt } from '../common/excerpt.ts'
import { limitMembers, type Member, type MemberUpdate } from '../model/member.ts'
import { matchesMeshTarget, type MeshShape } from '../model/mesh-shape.ts'
import { isNodeName, type NodeName } from '../model/node-name.ts'
import { diffMembers } from './diff.ts'
import { type Missing, NO_MISSES, type SourceState, update } from './state.ts'
import { recordReturn } from './suspect.ts'
import type { ObserveContext } from './types.ts'

/** `isCopy`: a cache repeats a response that was applied before. */
type ResponseContext = ObserveContext & { isCopy?: boolean; isComplete?: boolean }

/** Makes `response` the source's member list. Nodes that it no longer has move to `missing`. */
export function replaceMembers(source: SourceState, response: readonly Member[], context: ResponseContext): void {
  const { clock, linked, emit, mesh } = context
  const isNoneLeaving = Object.keys(source.leavingClocks).length === 0
  const isUnchanged = (each: Member) =>
    isNoneLeaving && each?.status === 'up' && hasKnownDetails(each, source.details, mesh)
  // Most responses repeat the last one, and need no copy of the details.
  const isSame = (each: Member, index: number) => each?.node === source.listed[index] && isUnchanged(each)
  if (response.length === source.listed.length && !source.skipped && response.every(isSame)) return
  const { members, listed, added, dropped, skipped } = diffMembers(source.listed, response)
  if (skipped.length > 0 && skipped.length !== source.skipped) {
    // Long enough for a name and the reason that `withDialable` puts after it.
    const first = skipped[0] === undefined ? 'a member without a node field; use up(name)' : excerpt(skipped[0], 330)
    emit('members_skipped', `skipped ${skipped.length} with an invalid or disallowed name, such as ${first}`)
  }
  update(source, { skipped: skipped.length || undefined, listed, details: { ...source.details } })
  for (const member of members)
    if (!isUnchanged(member) && isNodeName(member?.node)) updateDetails(source, member, context)
  for (const node of added) markListed(source, node, context)
  for (const node of dropped) {
    const missing: Missing = { namedClock: source.answeredClock ?? clock, ...NO_MISSES }
    // Only a complete response shows that a node is missing.
    source.missing[node] = context.isComplete && linked.has(node) ? { ...missing, linked: true } : missing
  }
}

/** Adds the nodes of an outdated response that were unknown so far. Such a response says nothing about other nodes. */
export function addUnknownMembers(
  source: SourceState,
  members: readonly Member[],
  message: string,
  context: ObserveContext,
): void {
  const { emit, newlyListed, clock, policy } = context
  const known = new Set(source.listed)
  source.details = { ...source.details }
  for (const member of limitMembers(members, policy.maxMembers).members) {
    const node = member?.node
    if (!isNodeName(node) || known.has(node) || Object.hasOwn(source.missing, node)) continue
    source.missing[node] = { namedClock: clock, ...NO_MISSES }
    updateDetails(source, member, context)
    newlyListed.add(node)
    emit('member_listed', message, node)
  }
}

/**
 * Applies the updates that the last response may lack, even if their observation was applied before or is an older one from another
 * instance of a discovery function. They add nodes and change details, so they never count toward a removal.
 */
export function applyUpdates(source: SourceState, updates: readonly MemberUpdate[], context: ObserveContext): void {
  const newer = updates.filter(({ at, member }) => at >= (source.answeredAt ?? -Infinity) && isNodeName(member?.node))
  if (newer.length === 0) return
  const listed = new Set(source.listed)
  const maxListed = context.policy.maxMembers + Object.keys(source.leavingClocks).length
  source.details = { ...source.details }
  for (const { member } of newer) {
    const isListed = listed.has(member.node)
    if (!isListed && listed.size >= maxListed) continue
    updateDetails(source, member, context)
    if (!isListed) markListed(source, member.node, context)
    listed.add(member.node)
  }
  if (listed.size > source.listed.length) source.listed = [...listed].sort()
}

function markListed(source: SourceState, node: NodeName, { clock, newlyListed, renewed, emit }: ObserveContext): void {
  const missing = source.missing[node]
  // A node with another id is a new incarnation: the source was right to drop the old one.
  if (missing?.linked && !renewed.has(node)) recordReturn(source, node, clock)
  delete source.missing[node]
  newlyListed.add(node)
  emit('member_listed', missing ? 'node listed again' : 'node listed', node)
}

function updateDetails(source: SourceState, member: Member, context: ResponseContext): void {
  const { clock, renewed, emit, mesh, input, isCopy } = context
  const { node, status, id, address } = member
  const { details, leavingClocks } = source
  const before = details[node]
  const hasNewId = before?.id !== undefined && id !== undefined && before.id !== id
  if (hasNewId) {
    renewed.add(node)
    emit('member_renewed', 'node restarted: it is listed with a new id', node)
  }
  if (hasNewId || status === 'up') delete leavingClocks[node]
  // A cache may repeat what the source said about this node before it restarted.
  const isOldIncarnation = isCopy && node === input.self
  if (status === 'leaving' && leavingClocks[node] === undefined && !isOldIncarnation) {
    leavingClocks[node] = clock
    emit('member_leaving', 'node listed as leaving', node)
  }
  if (hasKnownDetails(member, details, mesh)) return
  // A later response may say less, for example no id. Keep the known details while the node has the same id.
  const { meant: _before, ...known } = (hasNewId ? undefined : before) ?? {}
  details[node] = {
    ...known,
    ...(id !== undefined && { id }),
    ...(address && { address }),
    ...(matchesMeshTarget(member, mesh) && { meant: true }),
  }
}

/** Whether a member has no new id and no new address, and `mesh.to` matches it as before. */
function hasKnownDetails(member: Member, details: SourceState['details'], mesh: MeshShape): boolean {
  const { node, id, address } = member
  if (mesh !== 'full' && matchesMeshTarget(member, mesh) !== (details[node]?.meant === true)) return false
  if (id === undefined && address === undefined) return true
  const known = details[node]
  if (id !== undefined && known?.id !== id) return false
  if (address === undefined) return true
  return known?.address?.host === address.host && known.address.port === address.port
}
