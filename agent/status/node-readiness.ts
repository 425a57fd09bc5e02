import { describeError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { HealthView } from './metrics.ts'
import { peersOf } from '../loop/peer-states.ts'

/** Why a node is not in the mesh. `code` names no other node, but `message` can. */
export interface Cause {
  readonly code: string
  readonly message: string
}

/**
 * Returns why a node is not in the mesh, as this agent sees it: no source lists it, it leaves, or its last dial failed. Undefined if it is in. An
 * agent beside a node knows of another one only whether both are connected. A controller asks the node.
 */
export async function whyOutside(node: NodeName, view: HealthView): Promise<Cause | undefined> {
  const [first, ...others] = view.missing()
  const plan = view.plan()
  if (node === view.self && !view.isController) {
    return first === undefined ? undefined : { code: 'not_ready', message: [first, ...others].join('; ') }
  }
  if (plan === undefined) return { code: 'no_plan_yet', message: first ?? 'the agent has just started' }
  const peer = peersOf(plan, view.links()).find((each) => each.node === node)
  if (peer === undefined) return { code: 'not_listed', message: 'no source lists it' }
  const isLeaving = [...plan.disconnect, ...plan.hold].some((each) => each.node === node && each.reason === 'leaving')
  if (isLeaving || peer.state === 'leaving') return { code: 'leaving', message: 'it leaves the mesh' }
  if (peer.state === 'connected') return await view.confirm?.(node).then(() => undefined, describeError)
  return peer.lastError ?? { code: 'not_connected', message: 'its first dial has not ended yet' }
}
