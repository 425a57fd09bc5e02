// The members that a node should be connected to. A plan names only the dials that are due, but a caller that may get
// no next plan also needs to know which of its connections are worth restoring.
import { whyNotDialable } from '../model/allowlist.ts'
import type { NodeName } from '../model/node-name.ts'
import { addressOf } from './connect.ts'
import { hasLeft } from './leave-notice.ts'
import { type Evaluation, isDeparting } from './node-status.ts'
import type { State } from './state.ts'
import type { PlanContext } from './types.ts'
import type { UnlinkedReview } from './unlinked.ts'

/**
 * Returns the wanted peers of one topology, connected or not. A plan disconnects only nodes that are departing or not
 * chosen, so it disconnects none of these.
 */
export function wantedPeers(
  evaluation: Evaluation & { readonly review: UnlinkedReview },
  before: State,
  context: PlanContext,
): NodeName[] {
  const { known, statuses, dialable, review } = evaluation
  const connected = known.filter(
    (node) =>
      context.linked.has(node) &&
      node !== context.input.self &&
      review.neighbours?.has(node) !== false &&
      !isDeparting(statuses.get(node)) &&
      !hasLeft(node, { evaluation, before, context }) &&
      !whyNotDialable({ node, ...addressOf(node, evaluation) }, dialable),
  )
  const unconnected = review.unlinked.flatMap(({ node, wanted }) => (wanted ? node : []))
  return [...connected, ...unconnected]
}
