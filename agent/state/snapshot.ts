// The snapshot: everything that an agent says about its cluster, concluded once from its facts. `status`, the page, the readiness routes, the metrics,
// the survey, the events, `once`, `doctor` and `plan` all render it, so they cannot disagree. This directory is pure, so reading changes nothing.
//
// | Term          | A node or agent is so when                                                                                      |
// |---------------|-----------------------------------------------------------------------------------------------------------------|
// | listed        | It is in the last response of a source, and none reports it as leaving (members.ts)                             |
// | member        | It is or was listed, and is not forgotten (members.ts) or retired (retired.ts)                                  |
// | expected      | It is a member that should be connected: not leaving, not removed, and chosen if the mesh is partial            |
// | connected     | It is in the last list of connections. At a controller: in its group's mesh, and not silent                     |
// | formed, ready | See formed.ts and ready.ts                                                                                      |
// | all connected | Every expected member is connected, and no listed address is unnamed                                            |
//
// Invariant: while the connections cannot be listed, the last three rows are `unknown`, and no reader reports `unknown` as fine. verdicts.ts has what the
// commands and routes make of them.
import type { ErrorInfo } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { ownEntry } from '../../core/plan/state.ts'
import { type AgentPlan, withOutcomes } from './agent-plan.ts'
import { withLastDisconnect } from './drops.ts'
import type { Facts, Sightings, UnnamedAddress } from './facts.ts'
import { describeConnected } from './formation.ts'
import { type FormedVerdict, judgeFormed } from './formed.ts'
import { delistedNodes, departingNodes, isSelfUnlisted, listedNodes, membersOf } from './members.ts'
import { describeSilence, isMissing, type PeerReport, peersOf, type Roster, rosterOf } from './peers.ts'
import type { Reach } from './reach.ts'
import { type Condition, HAS_LEFT, isNot, judgeReadiness, NO_PLAN, type Readiness, TRUE, unknownIf } from './ready.ts'
import { retiredNodes } from './retired.ts'
import type { Role } from './role.ts'
import { sightingsOf } from './sightings.ts'

/** A member other than this node. */
export interface MemberView extends PeerReport {
  readonly isListed: boolean
  readonly isExpected: boolean
  readonly connected: Condition
  readonly reach: Reach
}

/** An expected member that is not connected, or an unnamed address. */
export interface Outsider extends Readonly<ErrorInfo> {
  /** The node's name, or the address. */
  readonly name: string
  readonly reach: Reach
  /** When it first failed. Absent if it has not failed yet. */
  readonly since?: number
}

/** The state of an agent at one moment. Fields other than conditions keep their last known values while `connections` is `unknown`. */
export interface Snapshot extends Roster, Readiness {
  /** In ms since the Unix epoch. */
  readonly at: number
  readonly self: NodeName
  readonly role: Role
  readonly topologies: Facts['topologies']
  /** Undefined before the first plan. */
  readonly plan: AgentPlan | undefined
  /** Why there is no plan, or why the last plan is out of date. */
  readonly error: ErrorInfo | undefined
  /** Whether `links` is up to date. */
  readonly connections: Condition
  /** The connected nodes, members or not. */
  readonly links: ReadonlySet<NodeName>
  /** The same members as `peers`, by name. */
  readonly members: ReadonlyMap<NodeName, MemberView>
  /** The expected members of each topology, with this node itself while it should be in the cluster. */
  readonly expected: ReadonlyMap<string, ReadonlySet<NodeName>>
  readonly unnamed: readonly UnnamedAddress[]
  readonly outsiders: readonly Outsider[]
  readonly sightings: Sightings
  /** With those of retired nodes, which count again if a flapping source lists them again. */
  readonly allSightings: Sightings
  /** Nodes that an operator should know about: see {@link Facts}. */
  readonly unlisted: readonly NodeName[]
  readonly hidden: readonly NodeName[]
  readonly merged: readonly NodeName[]
  readonly unsynced: readonly NodeName[]
  /** The delisted members that stay connected because of `disconnect: never`. */
  readonly delisted: readonly NodeName[]
  readonly isSelfUnlisted: boolean
  readonly allConnected: Condition
}

const REACH_BY_STATE: Partial<Record<PeerReport['state'], Reach>> = { connected: 'responds', silent: 'silent' }

/** Concludes the state of an agent from its facts. */
export function snapshotOf(facts: Facts): Snapshot {
  const { now, self, role, topologies, links = new Set<NodeName>(), unnamed = [], unlisted = [], hidden = [] } = facts
  const connections = unknownIf(facts.linksError ?? (facts.links === undefined ? NO_PLAN : undefined)) ?? TRUE
  const decided = facts.plan && withOutcomes(facts.plan, facts.failures, facts.disputes)
  const retired = retiredNodes(facts)
  const known = peersOf(decided, links, facts.silent).map((peer) => withLastDisconnect(peer, facts))
  const peers = known.filter(({ node }) => !retired.has(node))
  const roster = { peers, unnamed }
  const wanted = expectedMembers(known, facts)
  const views = viewMembers(known, { expected: wanted, connections, facts })
  const allSightings = sightingsOf(views, retired, facts)
  const members = new Map([...views].filter(([node]) => !retired.has(node)))
  const expected = mapValues(wanted, (nodes) => new Set([...nodes].filter((node) => !retired.has(node))))
  const sightings = mapValues(allSightings, (seen) => seen.filter(({ name }) => !retired.has(name)))
  const verdicts = mapValues(sightings, (seen, topology) =>
    judgeFormed(topology, { roster: rosterOf(topology, roster), sightings: seen, retired, facts }),
  )
  const plan = decided && withVerdicts({ ...decided, ...(facts.isPaused && { paused: true }) }, verdicts)
  const error = facts.linksError ?? facts.planError
  const readiness = judgeReadiness({ verdicts, roster, sightings, facts })
  const outsiders = outsidersOf(members, unnamed)
  return {
    at: now,
    self,
    role,
    topologies,
    plan,
    error,
    connections,
    links,
    ...roster,
    members,
    expected,
    outsiders,
    sightings,
    allSightings,
    unlisted,
    hidden,
    merged: facts.merged ?? [],
    unsynced: facts.unsynced ?? [],
    delisted: keptDelisted(members, facts),
    isSelfUnlisted: plan !== undefined && !plan.leave && isSelfUnlisted(plan.state),
    ...readiness,
    allConnected:
      unknownIf(error ?? (plan === undefined ? NO_PLAN : undefined)) ?? judgeAllConnected(outsiders, { roster, facts }),
  }
}

function mapValues<From, To>(
  map: ReadonlyMap<string, From>,
  change: (value: From, key: string) => To,
): Map<string, To> {
  return new Map(Array.from(map, ([key, value]) => [key, change(value, key)]))
}

function expectedMembers(peers: readonly PeerReport[], { plan, role, self }: Facts): Snapshot['expected'] {
  if (plan === undefined) return new Map()
  // The plan dials no node with a leave notice, and in a partial mesh only the chosen ones.
  const wanted = new Set(peers.flatMap((peer) => (peer.state === 'connected' || isMissing(peer) ? peer.node : [])))
  const own = role.kind === 'node' && !plan.leave ? [self] : []
  return new Map(
    Object.entries(plan.state.topologies).map(([name, topology]) => {
      const candidates = [...own, ...membersOf(plan.state, name).filter((node) => wanted.has(node))]
      const departing = departingNodes(topology)
      return [name, new Set(candidates.filter((node) => !departing.has(node)))]
    }),
  )
}

function viewMembers(
  peers: readonly PeerReport[],
  { expected, connections, facts }: Pick<Snapshot, 'expected' | 'connections'> & { facts: Facts },
): Snapshot['members'] {
  const listed = facts.plan && listedNodes(facts.plan.state)
  const expectedSets = [...expected.values()]
  return new Map(
    peers.map((peer) => {
      const { node, state } = peer
      const view: MemberView = {
        ...peer,
        isListed: listed?.has(node) ?? false,
        isExpected: expectedSets.some((nodes) => nodes.has(node)),
        connected: connections.status === 'true' ? judgeConnected(peer) : connections,
        reach: REACH_BY_STATE[state] ?? facts.failures?.get(node)?.reach ?? 'pending',
      }
      return [node, view]
    }),
  )
}

function keptDelisted(members: Snapshot['members'], { plan, topologies }: Facts): NodeName[] {
  const delisted = Object.entries(plan?.state.topologies ?? {})
    .filter(([name]) => ownEntry(topologies, name)?.policy.disconnect === 'never')
    .flatMap(([, topology]) => delistedNodes(topology))
  return [...new Set(delisted)].sort().filter((node) => {
    const member = members.get(node)
    // Another topology may still list it.
    return member?.state === 'connected' && !member.isListed
  })
}

function judgeConnected(peer: PeerReport): Condition {
  if (peer.state === 'connected') return TRUE
  return { status: peer.state === 'silent' ? 'unknown' : 'false', ...whyNotConnected(peer) }
}

function whyNotConnected({ node, state, lastError }: PeerReport): ErrorInfo {
  if (state === 'silent') return describeSilence(node)
  if (lastError !== undefined) return { code: lastError.code, message: lastError.message }
  if (state === 'leaving') return { code: 'leaving', message: `${node} is leaving the cluster.` }
  const reasons: Partial<Record<PeerReport['state'], string>> = {
    lost: 'has lost its connection, and policy.reconnect is false',
    not_chosen: 'needs no direct connection in this partial mesh',
  }
  return { code: 'not_connected', message: `${node} ${reasons[state] ?? 'is still being dialled'}.` }
}

function outsidersOf(members: Snapshot['members'], unnamed: readonly UnnamedAddress[]): Outsider[] {
  const missing = [...members.values()].filter(({ isExpected, state }) => isExpected && state !== 'connected')
  return [
    ...missing.map((member): Outsider => {
      const { node, reach, lastError, silentSince: since = lastError?.since } = member
      return { name: node, reach, ...whyNotConnected(member), ...(since !== undefined && { since }) }
    }),
    ...unnamed.map(({ host, ...address }) => ({ name: host, ...address })),
  ]
}

/** Returns the plan as it is shown, with the verdicts of formed.ts. A controller has one topology. */
function withVerdicts(plan: AgentPlan, verdicts: ReadonlyMap<string, FormedVerdict>): AgentPlan {
  const reports = Object.entries(plan.topologies).map(([topology, report]) => [
    topology,
    { ...report, formed: verdicts.get(topology)?.formed.status === 'true' },
  ])
  const [first] = verdicts.values()
  return { ...plan, topologies: Object.fromEntries(reports), ...(first?.groups && { groups: first.groups }) }
}

function judgeAllConnected(
  outsiders: readonly Outsider[],
  { roster, facts }: { roster: Roster; facts: Facts },
): Condition {
  if (facts.plan?.leave) return isNot(HAS_LEFT.code, HAS_LEFT.message)
  return outsiders.length === 0 ? TRUE : isNot('not_connected', describeConnected(roster, facts.role))
}
