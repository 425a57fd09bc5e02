// A *retired* node is delisted and known to have stopped. It is not missing, so no report counts it.
//
// With a trusted source, the plan forgets such a node at its first failed dial. While the source is suspect, the plan
// keeps dialling it: the source may be wrong, and a node that restarts must find its way back. It counts again as soon
// as it is listed or shows that it runs.
import type { NodeName } from '../../core/model/node-name.ts'
import type { Facts } from './facts.ts'
import { listedNodes } from './members.ts'

/** The members of the plan that are retired. */
export function retiredNodes(facts: Pick<Facts, 'plan' | 'links' | 'failures' | 'ended'>): Set<NodeName> {
  const { plan, links, failures, ended } = facts
  if (plan === undefined) return new Set()

  function hasStopped(node: NodeName): boolean {
    if (links?.has(node)) return false
    const failure = failures?.get(node)
    return ended?.has(node) === true || failure?.reach === 'stopped' || failure?.wasStopped === true
  }

  const stopped = Object.values(plan.state.topologies)
    .flatMap(({ sources }) => Object.values(sources))
    // A partial response can lack a node that is meant to run.
    .filter(({ outcome, listens, doubted }) => outcome === 'complete' || listens || doubted)
    .flatMap(({ missing }) => Object.keys(missing))
    .filter(hasStopped)
  if (stopped.length === 0) return new Set()
  const listed = listedNodes(plan.state)
  return new Set(stopped.filter((node) => !listed.has(node)))
}
