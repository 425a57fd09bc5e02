// What the commands and routes conclude from a snapshot. They differ on purpose:
//
// - /readyz is `ready` (ready.ts). It does not need all members, because one bad pod must not make the others unready.
// - `status` and the page's headline are `healthOf`: ready, formed at least once, not cut off from most of the
//   cluster, and no `global:sync` is overdue. At a controller, also no node was running and outside when it was last
//   seen, and no groups have merged.
// - `once` is `whyRoundFailed`: ready and, at a controller, every running node is connected. A stopped node is no failure there.
import { joinMessages } from '../../core/common/excerpt.ts'
import { describeMerged } from '../../core/health/merged-groups.ts'
import { needsOperator } from '../../core/model/dial-errors.ts'
import { hostOf, type NodeName } from '../../core/model/node-name.ts'
import { ownEntry } from '../../core/plan/state.ts'
import type { Sighting } from './facts.ts'
import { describeSilentSources, firstMessages, listWithCodes } from './formation.ts'
import { ALONE_IN_OUTAGE } from './formed.ts'
import { whyLeftApart } from './groups.ts'
import type { Snapshot } from './snapshot.ts'
import { type Condition, describeCause, isNot, TRUE } from './ready.ts'
import { rosterOf } from './peers.ts'
import { isAbsent } from './reach.ts'

// A warning beside the verdict names the nodes, and says what to do.
const NOT_SYNCED = isNot('not_joined', 'A global:sync hangs, so global names may be missing or duplicated.')

/** Whether nothing needs an operator: the verdict of `status` and of the page. */
export function healthOf(snapshot: Snapshot): Condition {
  const { role, ready, error, outsiders, formed, firstIn, sightings, unsynced } = snapshot
  if (ready.status !== 'true') return ready
  if (error !== undefined)
    return { status: 'unknown', code: error.code, message: `The plan is out of date: ${error.message}` }
  const refusing = outsiders.filter(({ reach }) => reach === 'refuses')
  const conditions = [
    ...Array.from(firstIn, (topology) => formed.get(topology) ?? TRUE),
    ...(role.answersForAll ? [judgeRefusals(refusing), ...Array.from(sightings.values(), judgeEarlierRefusals)] : []),
    ...Array.from(sightings, ([topology, seen]) => judgeMajority(topology, seen, snapshot)),
    unsynced.length === 0 ? TRUE : NOT_SYNCED,
    judgeMerged(snapshot),
  ]
  return conditions.find(({ status }) => status !== 'true') ?? TRUE
}

/** Without `groupBy`, an app may connect its basenames on purpose. */
function judgeMerged({ merged, topologies }: Snapshot): Condition {
  const isMeantApart = Object.values(topologies).some(({ groupBy }) => groupBy !== undefined)
  return isMeantApart && merged.length > 0 ? isNot('groups_merged', describeMerged(merged)) : TRUE
}

/** A node that refused and then fell silent is not known to be repaired. */
function judgeEarlierRefusals(sightings: readonly Sighting[]): Condition {
  const refused = sightings.flatMap(({ name, listing, refusal }) =>
    refusal?.isLasting && listing !== 'delisted' ? { name, code: refusal.code } : [],
  )
  // Whether there may be no node at all is part of `formed`.
  if (refused.length === 0 || !sightings.some(({ reach }) => reach === 'responds')) return TRUE
  return mayBeSplit(`Last seen running outside the cluster: ${listWithCodes(refused)}.`)
}

/** Hosts without power look like the other side of a partition. So this tolerates the loss of half of a cluster. */
function judgeMajority(topology: string, sightings: readonly Sighting[], snapshot: Snapshot): Condition {
  // Without redials, nothing would ever show that a lost peer has stopped.
  if (ownEntry(snapshot.topologies, topology)?.policy.reconnect === false) return TRUE
  const own = snapshot.role.kind === 'node' ? 1 : 0
  const indirect = rosterOf(topology, snapshot).peers.filter(({ state }) => state === 'not_chosen').length
  for (const nodes of Map.groupBy(sightings, ({ group }) => group).values()) {
    const reached = own + indirect + nodes.filter(({ reach }) => reach === 'responds').length
    const lost = nodes.filter(
      ({ wasConnected, reach, listing }) => wasConnected && reach !== 'responds' && listing !== 'delisted',
    )
    // Whether a group may have no node at all is part of `formed`.
    if (reached === 0 || lost.length <= reached) continue
    const count = `${lost.length} of ${lost.length + reached} nodes`
    return mayBeSplit(`${count} are out of reach, and were not seen to stop: ${listWithCodes(lost)}.`)
  }
  return TRUE
}

function mayBeSplit(reason: string): Condition {
  const message = `The cluster may be split. ${reason} Check the network and the sources, and delist any node that is gone.`
  return { status: 'unknown', code: 'not_connected', message }
}

/** Holds unless there is a running node that cannot be connected: `2 running nodes refuse the connection: …`. */
function judgeRefusals(running: readonly { name: string; code: string }[]): Condition {
  if (running.length === 0) return TRUE
  const [nodes, refuse] = running.length === 1 ? ['node', 'refuses'] : ['nodes', 'refuse']
  const what = running.every(({ code }) => needsOperator(code)) ? `${refuse} the connection` : 'cannot be connected'
  return isNot('not_connected', `${running.length} running ${nodes} ${what}: ${listWithCodes(running)}.`)
}

/** Whether a node is in the cluster, for /readyz/NODE. A sidecar knows only whether its own node is connected to it. */
export function readinessOfNode(snapshot: Snapshot, node: NodeName): Condition {
  const { self, role, plan, ready, members } = snapshot
  if (node === self && role.kind === 'node') {
    return ready.status === 'true'
      ? TRUE
      : { ...ready, code: 'not_ready', message: `${node} is not ready. ${missingOf(snapshot)}` }
  }
  if (plan === undefined) return { status: 'unknown', code: 'no_plan_yet', message: missingOf(snapshot) }
  const member = members.get(node)
  if (member === undefined) {
    const { code, message } = snapshot.unnamed.find(({ host }) => host === hostOf(node)) ?? {
      code: 'not_listed',
      message: `${node} is not listed by any source.`,
    }
    return isNot(code, message)
  }
  return member.removal?.reason === 'leaving' ? isNot('leaving', `${node} is leaving the cluster.`) : member.connected
}

/** Why a single round has failed, for `rollcall once`, Lambda and Workers. Undefined if it has not. */
export function whyRoundFailed(snapshot: Snapshot): string | undefined {
  const { role, ready, allConnected, outsiders } = snapshot
  if (ready.status !== 'true' && !lacksOnlyStoppedNodes(snapshot) && !lacksOnlyResponse(snapshot))
    return `${role.words.roundFailed}. ${missingOf(snapshot)}`
  if (!role.answersForAll || allConnected.status === 'true') return undefined
  if (allConnected.status === 'unknown') return `Cannot tell whether the nodes are connected. ${allConnected.message}`
  const running = outsiders.filter(({ reach }) => !isAbsent(reach)).map(({ message }) => message)
  if (running.length === 0) return undefined
  return joinMessages([
    `Not all running nodes are connected to each other: ${allConnected.message}`,
    ...firstMessages(running),
  ])
}

/**
 * Whether a controller's cluster is not formed only because nodes are known to have stopped, as one of two may have. That is not so if no node runs,
 * or if the config demands `minPeers`. For the agent of one node, see first-node.ts.
 */
function lacksOnlyStoppedNodes(snapshot: Snapshot): boolean {
  const { role, topologies, plan, allConnected, peers, outsiders, sightings } = snapshot
  return (
    role.answersForAll &&
    allConnected.status === 'false' &&
    peers.some(({ state }) => state === 'connected') &&
    outsiders.every(({ reach }) => reach === 'stopped') &&
    [...sightings].every(([topology, seen]) => whyLeftApart(topology, seen, snapshot) === undefined) &&
    Object.values(topologies).every(({ policy }) => policy.minPeers === undefined) &&
    Object.values(plan?.topologies ?? {}).every((report) => describeSilentSources(report).length === 0)
  )
}

/** Each run of the only node's job is new, and a brief outage must not make each one send mail. */
function lacksOnlyResponse({ causes }: Snapshot): boolean {
  return causes.every(({ message }) => message === ALONE_IN_OUTAGE)
}

function missingOf({ causes }: Snapshot): string {
  return joinMessages(causes.map(describeCause))
}
