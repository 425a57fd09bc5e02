// A node's report for a discovery function (core/health/report.ts), concluded from its agent's snapshot.
import type { Config } from '../../core/config/config.ts'
import { type HealthReport, MAX_MISSING, type MissingPeer } from '../../core/health/report.ts'
import { basenameOf, type NodeName } from '../../core/model/node-name.ts'
import { ownEntry, type TopologyState } from '../../core/plan/state.ts'
import type { FailedDial, Sighting } from './facts.ts'
import { leavingNodes, membersOf } from './members.ts'
import { keepsRefusing } from './sightings.ts'
import type { MemberView, Snapshot } from './snapshot.ts'
import type { AgentState } from './state.ts'

/** A report without the version, which the state machine does not know. */
type Counts = Omit<HealthReport, 'version'>

interface ReportInput {
  readonly snapshot: Snapshot
  readonly state: Readonly<AgentState>
  readonly config: Config
}

/** Returns undefined while the node's connections are unknown, and after it has left. */
export function healthReportOf(topology: string, { snapshot, state, config }: ReportInput): Counts | undefined {
  const { plan, connections, error, members, expected, sightings } = snapshot
  const { isOut } = state.pair
  if (connections.status !== 'true' || error !== undefined || (plan?.leave && !isOut)) return undefined
  const isPartial = (ownEntry(config.topologies, topology)?.mesh ?? 'full') !== 'full'
  const known = membersOf(plan?.state, topology).flatMap((node) => members.get(node) ?? [])
  // A node that stays out because of an unreachable pair expects no peer, but it is not fine.
  const peers = known.filter(({ node, isListed }) => (isOut ? isListed : expected.get(topology)?.has(node)))
  const connected = peers.filter((peer) => peer.state === 'connected').map(({ node }) => node)
  const disconnects = state.connections.drops.byTopology.get(topology)
  const visible = state.connections.report?.visible ?? snapshot.links
  const otherGroups = canMerge(topology, config) ? otherGroupsOf(state.self, visible) : []
  // A cron job's first report has these too. Otherwise each run would erase them, and need a second request.
  const common = { ...(disconnects && { disconnects }), ...(otherGroups.length > 0 && { otherGroups }) }
  if (plan === undefined || state.observations.pending.some((source) => source.topology === topology)) {
    // The first registration precedes the first lookup. At rest, this count saves a cron job a second one.
    if (isPartial || connected.length < peers.length) return undefined
    return { ...countsOf(known.length > 0 ? connected : [...snapshot.links]), ...common }
  }
  const seen = new Map(sightings.get(topology)?.map((each) => [each.name, each]))
  const missing = peers
    .filter((peer) => peer.state !== 'connected')
    .map((peer) =>
      isOut ? apartFrom(peer, state) : missingPeer(peer, seen.get(peer.node), state.dials.failures.get(peer.node)),
    )
    .sort((a, b) => Number(!a.unexpected) - Number(!b.unexpected) || (a.node < b.node ? -1 : 1))
  const { unsyncedWith = [] } = state.connections.report ?? {}
  const delisted = delistedPeers(known, ownEntry(plan.state.topologies, topology))
  return {
    ...countsOf(connected),
    ...common,
    ...(delisted.length > 0 && { delisted }),
    expected: peers.length,
    missing: missing.slice(0, MAX_MISSING),
    ...(isPartial && { partial: true }),
    ...(snapshot.unsynced.length > 0 && { unsynced: true }),
    ...(unsyncedWith.length > 0 && { unsyncedWith: unsyncedWith.slice(0, MAX_MISSING) }),
  }
}

/** The other basenames among the connected nodes. The function knows which of them are groups. */
function otherGroupsOf(self: NodeName, connected: Iterable<NodeName>): string[] {
  const basenames = new Set(Array.from(connected, basenameOf))
  basenames.delete(basenameOf(self))
  return [...basenames].sort().slice(0, MAX_MISSING)
}

/** A JavaScript node is hidden by default, and a hidden connection merges no clusters. */
function canMerge(topology: string, { topologies, distribution }: Config): boolean {
  const beam = distribution && 'beam' in distribution ? distribution.beam : undefined
  const isHidden = beam?.mode === 'member' && beam.hidden !== false
  return ownEntry(topologies, topology)?.groupBy === 'basename' && !isHidden
}

function delistedPeers(known: readonly MemberView[], topology: TopologyState | undefined): NodeName[] {
  const leaving = new Set(topology && leavingNodes(topology))
  const delisted = known.filter(({ node, state, isListed }) => state === 'connected' && !isListed && !leaving.has(node))
  return delisted.slice(0, MAX_MISSING).map(({ node }) => node)
}

function countsOf(connected: readonly NodeName[]): Counts {
  const [firstPeer] = connected.toSorted()
  return { connected: connected.length, ...(firstPeer !== undefined && { firstPeer }) }
}

function missingPeer(
  { node, reach, lastError }: MemberView,
  sighting: Sighting | undefined,
  dial?: FailedDial,
): MissingPeer {
  // An agent cannot tell a crash from a shutdown without `rollcall leave`, so a peer that has stopped is no surprise.
  const isLost = reach === 'silent' && sighting?.wasConnected === true
  const isRefusing = reach === 'refuses' || (sighting !== undefined && keepsRefusing(sighting))
  // The code of the event would make the function blame epmd.
  const code = dial?.isUnresolved ? 'dns_nxdomain' : lastError?.code
  return {
    node,
    ...(lastError && { code }),
    ...(dial?.pair && { pair: dial.pair }),
    ...((isLost || isRefusing) && { unexpected: true }),
  }
}

function apartFrom({ node }: MemberView, { self, pair }: Readonly<AgentState>): MissingPeer {
  const [other] = pair.causes.has(node) ? [node] : pair.causes.keys()
  return { node, code: 'pair_apart', ...(other && { pair: [self, other] }), unexpected: true }
}
