// What an agent has last seen of each node. The latest dial and the latest plan are not enough for a verdict: a node
// that refused looks like a host that is off once its packets are dropped, and the plan forgets an unconnected node
// when its source has failed for long enough. Either would turn a broken cluster into a healthy one.
//
// Invariant: only new information clears a sighting. That is a connection, a reply that the node has stopped, a leave,
// or a complete response once the plan has forgotten the node. Silence, a failed lookup and time do not.
//
// Each snapshot derives its sightings from the earlier ones, and formed-history.ts keeps them. They are not stored.
import { needsOperator } from '../../core/model/dial-errors.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { ownEntry, type SourceState } from '../../core/plan/state.ts'
import type { Facts, Sighting, Sightings, UnnamedAddress } from './facts.ts'
import { type PeerReport, peersAt } from './peers.ts'
import type { Reach } from './reach.ts'
import { droppedIn } from './retired.ts'

// A node that boots or shuts down can fail a handshake, and the dials after it can take this long to show that.
const LASTING_MS = 30_000

interface Member extends PeerReport {
  readonly isListed: boolean
  readonly isExpected: boolean
  readonly reach: Reach
}

/** What the latest facts show about a node or an unnamed address. */
interface Finding extends Pick<Sighting, 'name' | 'group' | 'reach' | 'isListed'> {
  readonly code: string | undefined
  readonly isConnected: boolean
}

/** Updates the sightings of the last plan with the current members and unnamed addresses. */
export function sightingsOf(
  members: ReadonlyMap<NodeName, Member>,
  retired: ReadonlySet<NodeName>,
  facts: Facts,
): Sightings {
  // A sighting that stays `listed` would outlast the plan's memory of the node.
  const unlist = (each: Sighting): Sighting => (retired.has(each.name) ? { ...each, listing: 'unknown' } : each)
  return new Map(Object.keys(facts.topologies).map((name) => [name, sightingsIn(name, members, facts).map(unlist)]))
}

/** The states of a topology's sources in the last plan. */
export function sourcesOf(topology: string, { plan }: Facts): SourceState[] {
  return Object.values(ownEntry(plan?.state.topologies ?? {}, topology)?.sources ?? {})
}

/** Whether each source is a registry that lacks this node. If no node registers, each seems to be the only one. */
export function isUnregistered(sources: readonly SourceState[]): boolean {
  return sources.length > 0 && sources.every(({ notices }) => notices?.some(({ code }) => code === 'unregistered'))
}

/** Whether a node was running and could not be connected when it was last seen, and not just for a moment. */
export function keepsRefusing({ refusal }: Sighting): boolean {
  return refusal?.isLasting === true
}

/** The missing nodes that keep a topology from being formed, although its sources have lost track of them. */
export function missingUnlisted(sightings: readonly Sighting[], required: number): Sighting[] {
  const connected = Map.groupBy(
    sightings.filter(({ reach }) => reach === 'responds'),
    ({ group }) => group,
  )
  return sightings.filter(({ listing, isListed, reach, group, hasEnded }) => {
    if (listing !== 'listed' || isListed || reach === 'responds') return false
    if (group === undefined) return ![...connected.values()].some(({ length }) => length >= required)
    const count = connected.get(group)?.length ?? 0
    return count < required && !(hasEnded && count === 0)
  })
}

function sightingsIn(topology: string, members: ReadonlyMap<NodeName, Member>, facts: Facts): Sighting[] {
  const earlier = new Map(facts.sightings?.get(topology)?.map((each) => [each.name, each]))
  const sources = sourcesOf(topology, facts)
  const isComplete = sources.every(({ outcome }) => outcome === 'complete')
  const dropped = droppedIn(topology, facts)

  function listingOf({ name, isListed }: Finding): Sighting['listing'] {
    if (isComplete && isListed) return 'listed'
    if (dropped.has(name)) return 'delisted'
    const before = earlier.get(name)?.listing ?? 'unknown'
    return isListed && before === 'delisted' ? 'unknown' : before
  }

  const findings = [
    ...[...members.values()]
      .filter(({ isExpected, topologies }) => isExpected && (topologies?.includes(topology) ?? true))
      .map((member) => findingOfMember(member, topology, facts)),
    ...(facts.unnamed ?? []).map(findingOfAddress),
  ]
  const current = findings.map((finding) =>
    nextSighting(finding, { before: earlier.get(finding.name), listing: listingOf(finding), facts }),
  )
  if (isComplete) return current

  const names = new Set(findings.map(({ name }) => name))
  const forgotten = [...earlier.values()].filter(({ name, group, listing }) => {
    if (listing !== 'listed' || names.has(name) || members.has(name) || facts.links?.has(name)) return false
    return group !== undefined || peersAt(name, [...members.values()]).length === 0
  })
  return [...current, ...forgotten.map((each): Sighting => ({ ...each, reach: 'pending', isListed: false }))]
}

function findingOfMember(member: Member, topology: string, { groupOf, watchedSince = 0 }: Facts): Finding {
  const { node, state, reach, isListed, lastError } = member
  // While this node was down, its peer may have started. The error may also be about this node itself.
  const isOutdated = reach === 'stopped' && (lastError?.at ?? Infinity) < watchedSince
  return {
    name: node,
    group: groupOf?.(node) ?? topology,
    reach: isOutdated ? 'pending' : reach,
    code: lastError?.code,
    isListed,
    isConnected: state === 'connected' || state === 'silent',
  }
}

function findingOfAddress({ host, reach, code }: UnnamedAddress): Finding {
  return { name: host, group: undefined, reach, code, isListed: true, isConnected: false }
}

function nextSighting(
  finding: Finding,
  { before, listing, facts }: { before: Sighting | undefined; listing: Sighting['listing']; facts: Facts },
): Sighting {
  const { name, group, reach, isListed, isConnected } = finding
  const hasEnded = facts.ended?.has(name) === true
  // The stored state knows which peers an earlier run has lost.
  const wasConnected = before?.wasConnected ?? ownEntry(facts.plan?.state.peers ?? {}, name)?.lost === true
  const hasStopped = hasEnded || reach === 'stopped'
  return {
    name,
    group,
    reach,
    isListed,
    listing,
    hasEnded,
    wasConnected: !hasStopped && (isConnected || wasConnected),
    refusal: hasStopped || isConnected ? undefined : nextRefusal(before?.refusal, finding, facts.now),
  }
}

function nextRefusal(before: Sighting['refusal'], { reach, code = '' }: Finding, now: number): Sighting['refusal'] {
  if (reach !== 'refuses') return before?.isLasting ? before : undefined
  const { since = now, isLasting = false } = before ?? {}
  return { code, since, isLasting: isLasting || needsOperator(code) || now - since >= LASTING_MS }
}
