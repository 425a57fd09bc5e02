import { describeError, type ErrorInfo } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { readinessOfNode } from '../state/verdicts.ts'
import type { StatusView } from './view.ts'

/**
 * Returns why a node is not in the cluster, or is not known to be. Undefined if it is in. A controller also asks the node itself. The code names no
 * other node, but the message can.
 */
export async function whyOutside(node: NodeName, view: StatusView): Promise<ErrorInfo | undefined> {
  const snapshot = view.snapshot()
  const readiness = readinessOfNode(snapshot, node)
  if (readiness.status !== 'true') return readiness
  return snapshot.members.has(node) ? await view.confirm(node).then(() => undefined, describeError) : undefined
}
