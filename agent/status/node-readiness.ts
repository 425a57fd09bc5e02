import { describeError, type ErrorInfo } from '../../core/common/error.ts'
import { joinMessages } from '../../core/common/excerpt.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { HealthView } from './metrics.ts'
import { peersOf } from '../state/peers.ts'

/**
 * Returns why a node is not in the cluster, as this agent sees it: no source lists it, it is leaving, or its last dial failed. Undefined if it is in.
 * A sidecar knows only whether its own node is connected to it, and a controller asks the node. The code names no other node, but the message can.
 */
export async function whyOutside(node: NodeName, view: HealthView): Promise<ErrorInfo | undefined> {
  const [first, ...others] = view.missing()
  const plan = view.plan()
  if (node === view.self && !view.isController) {
    return first === undefined
      ? undefined
      : { code: 'not_ready', message: joinMessages([`${node} is not ready.`, first, ...others]) }
  }
  if (plan === undefined) return { code: 'no_plan_yet', message: first ?? 'The agent has just started.' }
  const peer = peersOf(plan, view.links()).find((each) => each.node === node)
  if (peer === undefined) return { code: 'not_listed', message: `${node} is not listed by any source.` }
  const isLeaving = [...plan.disconnect, ...plan.hold].some((each) => each.node === node && each.reason === 'leaving')
  if (isLeaving || peer.state === 'leaving') return { code: 'leaving', message: `${node} is leaving the cluster.` }
  if (peer.state === 'connected') return await view.confirm?.(node).then(() => undefined, describeError)
  return peer.lastError ?? { code: 'not_connected', message: `The first dial of ${node} has not finished yet.` }
}
