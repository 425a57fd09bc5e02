// What the commands and routes conclude from a snapshot. They differ on purpose:
//
// - /readyz is `ready` (ready.ts). It does not need all members, because one bad pod must not make the others unready.
// - `status` and the page's headline are `healthOf`: ready, and at a controller no node is known to run and stay outside.
// - `once` is `whyRoundFailed`: ready and, at a controller, every running node is connected. A stopped node is no failure there.
import { joinMessages } from '../../core/common/excerpt.ts'
import { needsOperator } from '../../core/model/dial-errors.ts'
import { hostOf, type NodeName } from '../../core/model/node-name.ts'
import { describeSilentSources, firstMessages, listWithCodes } from './formation.ts'
import type { Snapshot } from './snapshot.ts'
import { type Condition, describeCause, isNot, TRUE } from './ready.ts'
import { isAbsent } from './reach.ts'

/** Whether nothing needs an operator: the verdict of `status` and of the page. */
export function healthOf({ role, ready, error, outsiders }: Snapshot): Condition {
  if (ready.status !== 'true') return ready
  if (error !== undefined)
    return { status: 'unknown', code: error.code, message: `The plan is out of date: ${error.message}` }
  return role.answersForAll ? judgeRefusals(outsiders.filter(({ reach }) => reach === 'refuses')) : TRUE
}

/** Holds unless there is a running node that cannot be connected: `2 running nodes refuse the connection: …`. */
export function judgeRefusals(running: readonly { name: string; code: string }[]): Condition {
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
  if (ready.status !== 'true' && !lacksOnlyStoppedNodes(snapshot))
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
 * or if the config demands `minPeers`. A node on its own is never excused: its peers may only be listed under wrong names.
 */
function lacksOnlyStoppedNodes({ role, topologies, plan, allConnected, peers, outsiders }: Snapshot): boolean {
  return (
    role.answersForAll &&
    allConnected.status === 'false' &&
    peers.some(({ state }) => state === 'connected') &&
    outsiders.every(({ reach }) => reach === 'stopped') &&
    Object.values(topologies).every(({ policy }) => policy.minPeers === undefined) &&
    Object.values(plan?.topologies ?? {}).every((report) => describeSilentSources(report).length === 0)
  )
}

function missingOf({ causes }: Snapshot): string {
  return joinMessages(causes.map(describeCause))
}
