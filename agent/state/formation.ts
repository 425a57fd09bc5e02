// The sentences that say whether a topology is formed. "Formed" only means that `minPeers` is reached, so it never stands alone: the log, `status`,
// `plan`, `doctor` and the page all add how many nodes are connected and which are missing.
import { joinMessages, listNames } from '../../core/common/excerpt.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { knownNodes, ownEntry } from '../../core/plan/state.ts'
import type { Plan } from '../../core/plan/types.ts'
import type { AgentPlan } from './agent-plan.ts'
import { isExpected, isMissing, type PeerReport, peersIn } from './peers.ts'

// A message quotes the errors of at most this many peers. Most peers fail for the same reason, and /v1/plan has every error.
const MAX_PEERS = 3
// Five names of pods, each with an error code.
const MAX_NAMES_LENGTH = 500

/** Counts the connected peers and names the others: `3 of 5 nodes connected; missing: c@10.0.0.3 (cookie_rejected), d@10.0.0.4`. */
export function describeConnected(peers: readonly PeerReport[], isController: boolean): string {
  const expected = peers.filter(isExpected)
  const noun = isController ? 'node' : 'peer'
  if (expected.length === 0) return peers.length === 0 ? `no ${noun}s known` : `no ${noun}s to connect`
  const missing = expected.filter(isMissing)
  const count = `${expected.length - missing.length} of ${expected.length} ${noun}${expected.length === 1 ? '' : 's'} connected`
  if (missing.length === 0) return count
  // A refusal needs an operator, so it must survive the truncation of the list.
  const rank = ({ state }: PeerReport) => (state === 'refused' ? 0 : 1)
  const names = missing
    .toSorted((one, other) => rank(one) - rank(other))
    .map(({ node, lastError }) => (lastError === undefined ? node : `${node} (${lastError.code})`))
  return `${count}; missing: ${listNames(names, MAX_NAMES_LENGTH)}`
}

/** Describes a topology: `formed, 3 of 5 nodes connected; missing: …`. `peers` are those of all topologies. */
export function describeTopology(
  topology: string,
  { formed, peers, isController }: { formed: boolean; peers: readonly PeerReport[]; isController: boolean },
): string {
  return `${formed ? 'formed' : 'not formed'}, ${describeConnected(peersIn(topology, peers), isController)}`
}

interface FormationState {
  plan: Plan & Pick<AgentPlan, 'groups'>
  links: ReadonlySet<NodeName>
  minPeers: number | undefined
  isController?: boolean | undefined
  /** The last dial error of each peer. */
  failures: ReadonlyMap<NodeName, { message: string }>
}

/** Says why a topology is not formed: which sources have not responded, how many members are connected, and the first dial errors. */
export function whyNotFormed(
  topology: string,
  { plan, links, minPeers = 1, isController = false, failures }: FormationState,
): string {
  const sources = Object.entries(plan.topologies[topology]?.sources ?? {})
  const silentSources = sources.flatMap(([id, { outcome, staleSince, error }]) => {
    if (outcome === undefined) return [`The ${id} source has not responded yet.`]
    return outcome === 'failed' && staleSince === undefined
      ? [`The ${id} source has never responded. ${error?.message}`]
      : []
  })
  // `minPeers` applies to each node: if each has one peer, a controller counts two nodes.
  const required = isController ? minPeers + 1 : minPeers
  const waiting = new Set(plan.hold.flatMap(({ node, reason }) => (reason === 'backoff' ? [node] : [])))

  function describeShortage(members: readonly NodeName[], prefix = ''): string[] {
    const connected = members.filter((node) => links.has(node)).length
    if (connected >= required) return []
    if (isController && members.length === 0) return silentSources.length > 0 ? [] : ['The sources list no node.']
    const failed = members.flatMap(
      (node) => failures.get(node)?.message ?? (waiting.has(node) ? [`${node} is waiting for its next dial.`] : []),
    )
    const more = failed.length > MAX_PEERS ? [`${failed.length - MAX_PEERS} more not shown.`] : []
    const other = isController ? '' : 'other '
    const count = `${prefix}${connected} of ${members.length} ${other}members are connected, expected at least ${required}.`
    return [count, ...failed.slice(0, MAX_PEERS), ...more]
  }

  const { groups = [] } = plan
  const broken = groups.filter(({ formed }) => !formed)
  const shortages =
    groups.length > 1
      ? (broken.length > 0 ? broken : groups)
          .slice(0, MAX_PEERS)
          .flatMap(({ name, nodes }) => describeShortage(nodes, `In ${name}, `))
      : describeShortage(membersOf(topology, plan))
  const warnings = sources.flatMap(([, { notices = [] }]) => notices.filter(({ kind }) => kind === 'warning'))
  return joinMessages([...silentSources, ...shortages, ...warnings.map(({ message }) => message)])
}

/** The nodes that a source of the topology lists or listed, without this one. */
export function membersOf(topology: string, { state }: Plan): NodeName[] {
  const known = new Set(knownNodes(ownEntry(state.topologies, topology)))
  known.delete(state.self)
  return [...known]
}
