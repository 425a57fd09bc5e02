// The one place that decides whether a topology is *formed*, and says why not. All of these must hold:
//
// 1. It has enough nodes, which `plan()` checks (`isFormed` in core/plan/report.ts). Every source has responded, and
//    the node has `minPeers` peers, 1 by default. Without `minPeers`, a node that has no peer to connect is enough.
// 2. At a controller, one group is a cluster and none is broken. Without `groupBy`, fewer than three nodes are each
//    alone in their group (groups.ts).
// 3. It does not lack nodes that a failing source has lost track of (sightings.ts).
// 4. A node that was never formed is not outnumbered by running nodes that it cannot connect to. New nodes with the
//    same wrong cookie connect to each other, so one peer does not show that it has joined.
// 5. A node that was never formed and has no peer needs current evidence that it is alone. Its first lookups have
//    ended and none fails, because an earlier list may predate the other nodes. If a registry is its only source, it
//    is in that registry.
//
// With `minPeers: 0`, the last two rules do not apply, and a topology whose sources list no node is formed too.
import { joinMessages, listNames } from '../../core/common/excerpt.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { describeOutsideHosts, findOutside } from '../../core/model/outside-hosts.ts'
import { ownEntry } from '../../core/plan/state.ts'
import type { PlanTopologyReport } from '../../core/plan/types.ts'
import type { GroupReport } from './agent-plan.ts'
import type { Facts, Sighting } from './facts.ts'
import { listWithCodes, whyNotFormed } from './formation.ts'
import { judgeGroups, whyLeftApart } from './groups.ts'
import { membersOf } from './members.ts'
import { countConnected, isMissing, type Roster } from './peers.ts'
import { isAbsent } from './reach.ts'
import { type Condition, isNot, TRUE } from './ready.ts'
import { isUnregistered, missingUnlisted, sourcesOf } from './sightings.ts'

/** `roster` and `sightings` are those of the topology. */
interface Evidence {
  readonly roster: Roster
  readonly sightings: readonly Sighting[]
  readonly retired: ReadonlySet<NodeName>
  readonly facts: Facts
}

/** The verdict on one topology. Only a controller has `groups`. */
export interface FormedVerdict {
  readonly formed: Condition
  readonly groups: GroupReport[] | undefined
}

const AWAITS_LOOKUP = 'The stored list has no peer, and the first lookup has not ended yet.'
/** Why a node is not formed although its last list has no peer. */
export const ALONE_IN_OUTAGE =
  'This node has no peer and a source is failing, so its cluster may be running without it. If it may serve alone, set policy.minPeers: 0.'
const UNPLANNED: PlanTopologyReport = { formed: false, sources: {} }

/** Applies the definition above. */
export function judgeFormed(topology: string, evidence: Evidence): FormedVerdict {
  const { roster, sightings, facts } = evidence
  const report = ownEntry(facts.plan?.topologies ?? {}, topology) ?? UNPLANNED
  const minPeers = ownEntry(facts.topologies, topology)?.policy.minPeers
  const { groups, areSound = true } = judgeGroups(report, { sightings, minPeers }, facts) ?? {}

  function whyNot(): string | undefined {
    if (minPeers === 0 && report !== UNPLANNED && isScaledToZero(topology, evidence)) return undefined
    const apart = whyLeftApart(topology, sightings, facts)
    if (apart !== undefined) return apart
    const hasEnough = report.formed || (minPeers === undefined && isLastNode(topology, evidence))
    if (hasEnough && minPeers === undefined && isAloneByStoredList(topology, evidence)) return AWAITS_LOOKUP
    const unlisted = missingUnlisted(sightings, facts.role.required(minPeers ?? 1))
    const mustJoin = facts.role.kind === 'node' && minPeers !== 0 && !facts.wasFormed?.has(topology)
    if (hasEnough && areSound && unlisted.length === 0) {
      return mustJoin ? (whyNotAlone(topology, evidence) ?? whyOutnumbered(evidence)) : undefined
    }
    const shortage = whyNotFormed(report, { roster, groups: groups ?? [], role: facts.role, minPeers })
    const lastListed = unlisted.length > 0 ? `Listed earlier, and still missing: ${listWithCodes(unlisted)}.` : ''
    return joinMessages([shortage, lastListed, describeOwnHost(topology, facts)].filter(Boolean))
  }

  const reason = whyNot()
  return {
    formed: reason === undefined ? TRUE : isNot('not_formed', reason),
    // A single group is the topology.
    groups: groups?.length === 1 ? groups.map((group) => ({ ...group, formed: reason === undefined })) : groups,
  }
}

function describeOwnHost(topology: string, { self: node, role, topologies }: Facts): string {
  const outside = findOutside([{ node }], ownEntry(topologies, topology)?.hosts)
  return role.kind === 'node' && outside.length > 0 ? describeOutsideHosts(outside) : ''
}

/** A peer whose first dial has not ended may refuse too, and readiness would have latched by then. */
function whyOutnumbered({ roster, sightings, facts }: Evidence): string | undefined {
  const { failures, isDryRun, isPaused } = facts
  const { connected } = countConnected(roster)
  const refusing = sightings.flatMap(({ name, refusal }) =>
    refusal !== undefined && refusal.code !== 'wrong_node' ? { name, code: refusal.code } : [],
  )
  const count = `This node has only ${connected} connected ${connected === 1 ? 'peer' : 'peers'}`
  if (refusing.length > connected) {
    const cause = failures?.get(refusing[0]?.name ?? '')?.error.message ?? ''
    return `${count}, and cannot connect to ${refusing.length} running nodes: ${listWithCodes(refusing)}. ${cause}`.trim()
  }
  if (isDryRun || isPaused) return undefined
  const untried = roster.peers.filter((peer) => isMissing(peer) && peer.state !== 'lost' && !failures?.has(peer.node))
  if (refusing.length + untried.length <= connected) return undefined
  return `${count}, and is still dialling ${listNames(untried.map(({ node }) => node))}.`
}

function whyNotAlone(topology: string, { roster, facts }: Evidence): string | undefined {
  if (countConnected(roster).connected > 0) return undefined
  const sources = sourcesOf(topology, facts)
  if (sources.some(({ outcome }) => outcome === 'failed')) return ALONE_IN_OUTAGE
  if (!isUnregistered(sources)) return undefined
  return sources.flatMap(({ notices = [] }) => notices).find(({ code }) => code === 'unregistered')?.message
}

/** An earlier verdict ends the wait, because a reload makes a source pending again. */
function isAloneByStoredList(topology: string, { roster, facts }: Evidence): boolean {
  const isFirstLookup = facts.pendingTopologies?.has(topology) === true && !facts.wasFormed?.has(topology)
  // With `interval: never`, none may ever start.
  const hasStarted = facts.hasDiscovered || ownEntry(facts.topologies, topology)?.intervalMs !== 0
  return isFirstLookup && hasStarted && countConnected(roster).connected <= facts.role.required(0)
}

/** Whether one node is left, and the plan still dials its retired peers. */
function isLastNode(topology: string, { roster, retired, facts }: Evidence): boolean {
  const { connected, total } = countConnected(roster)
  return (
    connected === total &&
    connected === facts.role.required(0) &&
    sourcesOf(topology, facts).every(({ answeredAt }) => answeredAt !== undefined) &&
    membersOf(facts.plan?.state, topology).some((node) => retired.has(node))
  )
}

/** Whether the sources list no node, and none is known to run. */
function isScaledToZero(topology: string, { sightings, facts }: Evidence): boolean {
  return (
    !facts.pendingTopologies?.has(topology) &&
    sourcesOf(topology, facts).every(({ outcome, skipped }) => outcome === 'complete' && !skipped) &&
    sightings.every((each) => !each.isListed && isAbsent(each.reach))
  )
}
