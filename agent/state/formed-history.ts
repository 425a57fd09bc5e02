// The history of `formed`. A snapshot says whether a topology is formed right now. This file remembers whether it ever was, so that readiness can
// latch (ready.ts), and emits `formed` and `not_formed`. It also carries the sightings from one plan to the next.
import { joinMessages } from '../../core/common/excerpt.ts'
import { hostOf, type NodeName } from '../../core/model/node-name.ts'
import { describeConnected } from './formation.ts'
import type { Thrown } from './inputs.ts'
import { NOT_FORMED_AFTER_MS } from './jobs.ts'
import { rosterOf } from './peers.ts'
import { epmdNamesOf } from './reach.ts'
import { type Snapshot, snapshotOf } from './snapshot.ts'
import type { Condition } from './ready.ts'
import { type AgentState, emit, factsOf, type Formation, type Turn } from './state.ts'

/** Forgets which topologies were formed. A node that does not respond may have restarted, and must connect again. */
export function resetFormed({ formed }: AgentState, { now }: Turn): void {
  formed.since = now
  formed.topologies.clear()
  formed.firstIn = new Set()
}

/** Keeps the other nodes that a failed dial has found on the peer's host, for first-node.ts. */
export function recordEpmdNames(
  { formed }: AgentState,
  { node, failure }: { node: NodeName; failure?: Thrown | undefined },
): void {
  if (failure !== undefined) formed.epmdNames.set(node, epmdNamesOf(failure.thrown))
}

/** Compares the history with the snapshot after a plan, and emits `formed` and `not_formed`. */
export function updateFormed(state: AgentState, turn: Turn): void {
  // A node that is leaving loses its peers on purpose. That is not a reason for `not_formed`.
  if (state.plan?.leave) return resetFormed(state, turn)
  const { since, topologies, epmdNames } = state.formed
  const current = snapshotOf(factsOf(state, turn))
  state.formed.firstIn = current.firstIn
  state.formed.sightings = current.allSightings
  for (const node of epmdNames.keys()) if (!state.dials.failures.has(node)) epmdNames.delete(node)
  for (const [topology, formed] of current.formed) {
    const before = topologies.get(topology) ?? { unformedAt: since, wasFormed: false, isReported: false }
    topologies.set(topology, nextFormation(before, { topology, formed, current }, turn))
  }
}

function nextFormation(
  before: Formation,
  { topology, formed, current }: { topology: string; formed: Condition; current: Snapshot },
  turn: Turn,
): Formation {
  const { now, role } = turn
  const { unformedAt = now, wasFormed, isReported } = before
  if (formed.status === 'true') {
    if (!wasFormed || isReported) {
      const connected = describeConnected(rosterOf(topology, current), role)
      const message = `${topology} is formed, after ${now - unformedAt} ms: ${connected}`
      emit(turn, { type: 'formed', topology, message })
    }
    return { wasFormed: true, isReported: false }
  }
  if (isReported || now - unformedAt < NOT_FORMED_AFTER_MS) return { unformedAt, wasFormed, isReported }
  const advice =
    wasFormed || role.answersForAll || current.firstIn.has(topology) ? [] : [advise(topology, current, turn)]
  const message = `${topology} has not been formed for 2 min: ${joinMessages([formed.message, ...advice])}`
  emit(turn, { type: 'not_formed', topology, message })
  return { unformedAt, wasFormed, isReported: true }
}

/** Says what to change in the config if the node should be ready without peers. */
function advise(topology: string, current: Snapshot, turn: Turn): string {
  const alone = 'A node that may serve alone needs policy.minPeers: 0.'
  const isLater = rosterOf(topology, current).peers.some(({ node }) => comesAfter(node, current.self, turn))
  return isLater ? `${alone} Pods of a StatefulSet that wait for this one need podManagementPolicy: Parallel.` : alone
}

/** Whether, judging by the names, both are pods of one StatefulSet and Kubernetes starts `node` only when `self` is ready. */
function comesAfter(node: NodeName, self: NodeName, turn: Turn): boolean {
  const [other, own] = [podOf(node, turn), podOf(self, turn)]
  return other !== undefined && other.statefulSet === own?.statefulSet && other.ordinal > own.ordinal
}

/** Reads a name such as app@web-0.web.default.svc.cluster.local. Undefined if it does not belong to a pod of a StatefulSet. */
function podOf(node: NodeName, { isInKubernetes }: Turn): { statefulSet: string; ordinal: number } | undefined {
  const [hostname = '', ...domain] = hostOf(node).split('.')
  // Virtual machines are numbered too, and a name made from an address (ip-10-0-0-5, 10-0-0-5) also ends with a number.
  const isPod = domain.includes('svc') || isInKubernetes
  if (!isPod || /(^|-)\d+-\d+-\d+-\d+$/.test(hostname)) return undefined
  const [, statefulSet, ordinal] = /^(.+)-(\d+)$/.exec(hostname) ?? []
  return statefulSet === undefined ? undefined : { statefulSet, ordinal: Number(ordinal) }
}
