import type { PlanContext } from './types.ts'
import type { NodeName } from '../model/node-name.ts'
import type { Evaluation } from './node-status.ts'
import type { State } from './state.ts'

/**
 * Whether a node is not dialled because it said that it leaves. A node that comes back says so itself, or a source lists it anew. After `forMs`
 * it is dialled nevertheless, because its agent may be gone.
 */
export function hasLeft(
  node: NodeName,
  forMs: number,
  { evaluation, before, context }: { evaluation: Evaluation; before: State; context: PlanContext },
): boolean {
  const { input, fresh, renewed, due } = context
  const { now, farewells = {} } = input
  const saidAt = now - Math.max(0, farewells[node] ?? Infinity)
  const isOver = saidAt + forMs <= now || saidAt <= (before.peers[node]?.renewedAt ?? 0)
  // Samples that omit a node and list it again mean nothing. Without a state, every node is listed for the first time.
  const isNews = Object.keys(before.topologies).length > 0 && evaluation.knowing(node).every(({ doubted }) => !doubted)
  if (isOver || renewed.has(node) || (fresh.has(node) && isNews)) return false
  due(saidAt + forMs)
  return true
}
