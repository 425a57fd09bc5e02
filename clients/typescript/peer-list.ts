// Decides which peers a JavaScript service has, from the successive responses of its discovery function. Any response
// adds a peer, and a leave notice removes one at once. A peer that is merely missing may still run: after a short
// outage, its lease can expire a few seconds before its next retry.
//
// Invariant: a missing peer is removed only after two separate, complete lookups have lacked it. A response does not
// say which source lists a member, so the registry decides for a peer with an id, and all sources for any other.
import type { HostPort } from '../../core/common/host-port.ts'
import { hostOutside } from '../../core/model/allowlist.ts'
import type { Listing } from './client.ts'

/** Another service that is up. */
export interface Peer {
  readonly name: string
  readonly address: Readonly<HostPort>
  readonly meta: Readonly<Record<string, string>>
}

/** Who came and went. A peer that has restarted with another address or `meta` is in both lists. */
export interface PeerChange {
  readonly added: Peer[]
  readonly removed: Peer[]
}

/** A peer, and the evidence that it has gone. */
export interface TrackedPeer {
  /** The same object for as long as its fields do not change. */
  readonly peer: Peer
  /** Those fields as they were listed. The program may have added its own to the object. */
  readonly json: string
  /** Every registered peer has one. */
  readonly id: string | undefined
  readonly misses: number
  /** When a response last listed it, or counted as a miss. */
  readonly checkedAt: number
}

interface Circumstances {
  readonly self: string
  readonly now: number
  /** Whether the peers may still be waiting to retry after an outage. */
  readonly isRecovering: boolean
}

const MAX_MISSES = 2

/** Returns the peers after a response, sorted by name. */
export function nextPeers(
  before: readonly TrackedPeer[],
  listing: Listing,
  { self, now, isRecovering }: Circumstances,
): TrackedPeer[] {
  const known = new Map(before.map((each) => [each.peer.name, each]))
  for (const { node: name, status, id, address, meta = {} } of listing.members) {
    const earlier = known.get(name)
    // A cached response may still have the leave notice of an earlier start.
    if (status === 'leaving' && earlier?.id === id) known.delete(name)
    if (status !== 'up' || address === undefined || name === self) continue
    const listed = { name, address, meta }
    const json = JSON.stringify(listed)
    const peer = earlier?.json === json ? earlier.peer : listed
    known.set(name, { peer, json, id, misses: 0, checkedAt: now })
  }
  // The failure of another source must keep no dead peer. A function before 0.6.0 does not mark a renamed registry.
  const registry = listing.sources.find(({ source, kind = source }) => kind === 'registry') ?? listing

  function countMiss(tracked: TrackedPeer): TrackedPeer {
    const { outcome, ageMs } = tracked.id === undefined ? listing : registry
    // This is false for a peer that has just been listed, and for a cached lookup that has already counted.
    const isNewLookup = ageMs < Math.abs(now - tracked.checkedAt)
    const isMiss = isNewLookup && outcome === 'complete' && listing.warning === undefined && !isRecovering
    return isMiss ? { ...tracked, misses: tracked.misses + 1, checkedAt: now } : tracked
  }

  return Array.from(known.values(), countMiss)
    .filter(({ misses }) => misses < MAX_MISSES)
    .filter(({ peer }) => hostOutside({ node: peer.name, address: peer.address }, listing.hosts) === undefined)
    .sort((a, b) => (a.peer.name < b.peer.name ? -1 : 1))
}

/** The peers of one list that the other does not have. */
export function peersMissingFrom(others: readonly TrackedPeer[], all: readonly TrackedPeer[]): Peer[] {
  const present = new Set(others.map(({ peer }) => peer))
  return all.map(({ peer }) => peer).filter((peer) => !present.has(peer))
}
