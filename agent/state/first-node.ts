// The *first node* of a cluster has found all its listed peers stopped. It has no cluster to join, so it is ready
// although its topology is not formed. Otherwise a rollout that repairs crashing pods would wait for it forever.
//
// It stays ready while peers come and go, because each new pod is unreachable for a moment. One peer that refuses it
// changes nothing either: that peer is not ready, so no node would be left to serve. Two such peers can be a cluster
// of their own, and then this node is the one that has to join.
//
// A firewall that rejects connections looks like a host without a node. So if a registry is the only source, a peer
// with a lease has stopped only if its epmd says so.
//
// A name at which another node responds is not a running peer. A node whose own name is in the cluster is ready too,
// because a rollout stops the old node of that name only then.
import { traitsOf } from '../../core/model/dial-errors.ts'
import { basenameOf, type NodeName } from '../../core/model/node-name.ts'
import { isShutOutByHosts } from '../../core/plan/report.ts'
import { ownEntry } from '../../core/plan/state.ts'
import type { Facts, Sighting } from './facts.ts'
import type { Roster } from './peers.ts'
import { isUnregistered, keepsRefusing, sourcesOf } from './sightings.ts'

/** Whether this node is the first one of a topology. `roster` and `sightings` are those of the topology. */
export function isFirstNode(
  topology: string,
  { roster, sightings, facts }: { roster: Roster; sightings: readonly Sighting[]; facts: Facts },
): boolean {
  const codeOf = (node: NodeName) => facts.failures?.get(node)?.error.code
  if (roster.peers.some(({ node }) => codeOf(node) === 'duplicate_name')) return true
  if (ownEntry(facts.topologies, topology)?.policy.minPeers !== undefined) return false
  const others = sightings.filter(({ name }) => codeOf(name) !== 'wrong_node')
  if (facts.wasFirst?.has(topology)) return others.filter(keepsRefusing).length < 2

  const sources = sourcesOf(topology, facts)
  if (isShutOutByHosts(facts.self, sources, ownEntry(facts.topologies, topology) ?? {})) return false
  if (isUnregistered(sources)) return false
  const knowsAllPeers =
    !facts.pendingTopologies?.has(topology) &&
    sources.every(({ outcome, listens }) => outcome === 'complete' || (outcome === 'partial' && listens))
  const basenames = new Set(sources.flatMap(({ listed }) => listed.map(basenameOf)))

  /** An unlisted node on a peer's host may be that peer, listed under a wrong name. */
  function isHostEmpty(node: NodeName): boolean {
    const names = facts.epmdNames?.get(node) ?? []
    return names !== 'unknown' && names.every((name) => basenames.has(name))
  }

  function hasStopped(node: NodeName): boolean {
    if (facts.failures?.get(node)?.reach !== 'stopped') return false
    const isRefused = traitsOf(codeOf(node)).shows === 'unreachable'
    return !(isRefused && facts.leased?.get(topology)?.includes(node))
  }

  const peers = roster.peers.filter(({ node, state }) => state !== 'leaving' && codeOf(node) !== 'wrong_node')
  return (
    knowsAllPeers &&
    sightings.length > 0 &&
    others.every(({ reach }) => reach === 'stopped') &&
    // In a partial mesh, only the chosen peers have sightings.
    peers.every(({ node }) => hasStopped(node) && isHostEmpty(node))
  )
}
