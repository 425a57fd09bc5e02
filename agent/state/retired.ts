// A *retired* node has gone, so no verdict and no report counts it. Either it is delisted and known to have stopped, or
// the sources have dropped it (core/plan/dropped.ts) and its last dial did not find it running.
//
// With a trusted source, the plan forgets such a node at its first failed dial. While the source is suspect, the plan
// keeps dialling it: the source may be wrong, and a node that restarts must find its way back. It counts again as soon
// as it is listed or shows that it runs.
import type { NodeName } from '../../core/model/node-name.ts'
import { droppedNodes } from '../../core/plan/dropped.ts'
import { ownEntry } from '../../core/plan/state.ts'
import type { Facts, FailedDial } from './facts.ts'
import { listedNodes } from './members.ts'

type Evidence = Pick<Facts, 'plan' | 'links' | 'silent' | 'failures' | 'ended'>

/** The members of the plan that are retired. */
export function retiredNodes(facts: Evidence): Set<NodeName> {
  const { plan, links, failures, ended } = facts
  if (plan === undefined) return new Set()

  function hasStopped(node: NodeName): boolean {
    const failure = failures?.get(node)
    return ended?.has(node) === true || failure?.reach === 'stopped' || failure?.wasStopped === true
  }

  const stopped = Object.values(plan.state.topologies)
    .flatMap(({ sources }) => Object.values(sources))
    // A partial response can lack a node that is meant to run.
    .filter(({ outcome, listens, doubted }) => outcome === 'complete' || listens || doubted)
    .flatMap(({ missing }) => Object.keys(missing))
    .filter(hasStopped)
  const vanished = Object.keys(plan.state.topologies)
    .flatMap((topology) => [...droppedIn(topology, facts)])
    .filter((node) => failures?.has(node) && !showsRunning(failures.get(node)))
  const gone = [...stopped, ...vanished].filter((node) => !links?.has(node))
  if (gone.length === 0) return new Set()
  const listed = listedNodes(plan.state)
  return new Set(gone.filter((node) => !listed.has(node)))
}

/** The members that the sources of a topology have dropped. */
export function droppedIn(topology: string, { plan, links = new Set(), silent }: Evidence): Set<NodeName> {
  const state = ownEntry(plan?.state.topologies ?? {}, topology)
  if (plan === undefined || state === undefined) return new Set()
  const responding = [...links].filter((node) => !silent?.has(node))
  return droppedNodes(state, new Set([plan.state.self, ...responding]))
}

/** Whether a dial has found that very node running. Another one can get the address of a node that has gone. */
export function showsRunning(failure: FailedDial | undefined): boolean {
  return failure?.reach === 'refuses' && failure.error.code !== 'wrong_node'
}
