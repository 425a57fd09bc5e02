// One state for each peer, from the last plan and the connections. It is what /v1/status shows, so the commands use these functions too.
import type { ErrorInfo } from '../../core/common/error.ts'
import type { HostPort } from '../../core/common/host-port.ts'
import { needsOperator } from '../../core/model/dial-errors.ts'
import { hostOf, type NodeName } from '../../core/model/node-name.ts'
import type { DisconnectReason, HoldReason } from '../../core/plan/types.ts'
import type { State } from '../../core/plan/state.ts'
import type { AgentPlan, DialFailure } from './agent-plan.ts'
import type { LastDisconnect } from './drops.ts'
import type { Facts, UnnamedAddress } from './facts.ts'
import { addressesIn, membersOf } from './members.ts'

/**
 * The state of a member other than this node:
 * - `connected`: it is connected.
 * - `silent`: it has stopped responding to the controller, although its peers still report a connection to it.
 * - `dialling`: a dial is in progress.
 * - `backoff`: the next dial waits, after a failed dial or a lost connection.
 * - `refused`: the last dial was refused, and will be until an operator changes the configuration.
 * - `queued`: the dial waits, because `dialsPerRound` others are in progress.
 * - `lost`: its connection was lost, and `policy.reconnect` is false.
 * - `leaving`: it is not dialled, because it or this node is leaving the cluster.
 * - `not_chosen`: it is not dialled, because a partial mesh needs no direct connection to it.
 */
export type PeerConnectionState =
  'connected' | 'silent' | 'dialling' | 'backoff' | 'refused' | 'queued' | 'lost' | 'leaving' | 'not_chosen'

// The other reasons to hold a node concern its removal. A connected node that `policy` holds has none pending.
const HELD: Partial<Record<HoldReason, PeerConnectionState>> = {
  dialling: 'dialling',
  backoff: 'backoff',
  round_full: 'queued',
  policy: 'lost',
  not_chosen: 'not_chosen',
}

/** One member other than this node, as this node sees it. */
export interface PeerReport {
  node: NodeName
  state: PeerConnectionState
  /** When the next dial is due, in ms since the Unix epoch. Absent if that is not known. */
  until?: number
  /** When a `silent` peer last responded, in ms since the Unix epoch. */
  silentSince?: number
  /** Why the last dial failed. Absent for a connected peer. */
  lastError?: DialFailure
  /** Absent if it has not lost its connection since the agent started. */
  lastDisconnect?: LastDisconnect
  /** Set for a connected peer that the sources report as leaving, or that they lack with `disconnect: absent`. */
  removal?: PendingRemoval
  /** The topologies that it belongs to. Absent if there is only one. */
  topologies?: string[]
  /** Where it is dialled. Absent if that follows from its name. */
  address?: Readonly<HostPort>
}

/** Everything that an agent has to connect. A snapshot is one, and so is an agent's status. */
export interface Roster {
  readonly peers: readonly PeerReport[]
  readonly unnamed?: readonly UnnamedAddress[] | undefined
}

/** Why a node is being disconnected, or why its removal is on hold. `until` is in ms since the Unix epoch, and absent if it is not known. */
export type PendingRemoval =
  { step: 'disconnect'; reason: DisconnectReason } | { step: 'hold'; reason: HoldReason; until?: number }

/** The members in the plan's state with their states, sorted by name. Empty without a plan. */
export function peersOf(
  plan: AgentPlan | undefined,
  links: ReadonlySet<NodeName>,
  silent?: Facts['silent'],
): PeerReport[] {
  if (plan === undefined) return []
  const states = new Map<NodeName, Omit<PeerReport, 'node'>>()
  const dials = plan.connect.map((dial): AgentPlan['hold'][number] => ({ ...dial, reason: 'dialling' }))
  for (const { node, reason, until, lastError } of [...dials, ...plan.hold]) {
    const state = needsOperator(lastError?.code) ? 'refused' : HELD[reason]
    if (state === undefined) continue
    // During a dial, `until` is that dial's deadline. It usually ends much earlier.
    const isDue = until !== undefined && reason !== 'dialling'
    states.set(node, { state, ...(isDue && { until }), ...(lastError && { lastError }) })
  }
  const removals = new Map<NodeName, PendingRemoval>()
  for (const { node, reason } of plan.disconnect) removals.set(node, { step: 'disconnect', reason })
  for (const { node, reason, until } of plan.hold) {
    if (!Object.hasOwn(HELD, reason))
      removals.set(node, { step: 'hold', reason, ...(until !== undefined && { until }) })
  }
  const others = membersOf(plan.state).filter((node) => node !== plan.state.self)
  const memberships = membershipsIn(plan.state)
  const addresses = addressesIn(plan.state)
  return others.sort().map((node) => {
    const [removal, own, address] = [removals.get(node), memberships?.get(node), addresses.get(node)]
    const about = { node, ...(own && { topologies: own }), ...(address && { address }) }
    const silentSince = silent?.get(node)
    if (silentSince !== undefined) return { ...about, state: 'silent', silentSince, ...(removal && { removal }) }
    if (links.has(node)) return { ...about, state: 'connected', ...(removal && { removal }) }
    return { ...about, state: 'leaving', ...states.get(node) }
  })
}

/** The topologies of each node. Undefined if there is only one. */
function membershipsIn(state: State): Map<NodeName, string[]> | undefined {
  const names = Object.keys(state.topologies)
  if (names.length < 2) return undefined
  const memberships = new Map<NodeName, string[]>()
  for (const name of names) {
    for (const node of membersOf(state, name)) memberships.set(node, [...(memberships.get(node) ?? []), name])
  }
  return memberships
}

/** The part of a roster that belongs to one topology. Only a controller has unnamed addresses, and it has one topology. */
export function rosterOf(topology: string, { peers, unnamed }: Roster): Roster {
  return { peers: peers.filter(({ topologies }) => topologies?.includes(topology) ?? true), unnamed }
}

/** The peers that run at an address. */
export function peersAt(host: string, peers: readonly PeerReport[]): PeerReport[] {
  return peers.filter(({ node, address }) => (address?.host ?? hostOf(node)) === host)
}

/** Why a `silent` peer does not count as connected. */
export function describeSilence(node: NodeName): ErrorInfo {
  const message = `${node} does not respond to the controller. Its peers still report a connection to it, but they notice a dead host only after net_ticktime.`
  return { code: 'peer_silent', message }
}

/** Whether the plan wants a connection to a peer and none is known to work. It wants none after a leave notice, or where a partial mesh has another path. */
export function isMissing({ state }: PeerReport): boolean {
  return state !== 'connected' && state !== 'not_chosen' && state !== 'leaving'
}

/** How many of a roster are connected, of how many that are or should be. Every message takes its counts from here, so they add up. */
export function countConnected({ peers, unnamed = [] }: Roster): { connected: number; total: number } {
  const connected = peers.filter(({ state }) => state === 'connected').length
  return { connected, total: connected + peers.filter(isMissing).length + unnamed.length }
}

/** Whether a peer is one of two nodes that cannot connect to each other. Its last error names both. */
export function isInUnreachablePair({ lastError }: PeerReport): boolean {
  return lastError?.code === 'pair_apart'
}

/** Counts peers by their state. A state without peers has the count 0. */
export function countPeers(peers: readonly PeerReport[]): Record<PeerConnectionState, number> {
  const counts = {
    connected: 0,
    silent: 0,
    dialling: 0,
    backoff: 0,
    refused: 0,
    queued: 0,
    lost: 0,
    leaving: 0,
    not_chosen: 0,
  }
  for (const { state } of peers) counts[state]++
  return counts
}
