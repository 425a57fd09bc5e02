// The input of `snapshot`: what an agent has observed and decided, without any conclusion. A running agent collects it from its state (state.ts),
// and `plan` and `doctor` from their own queries.
import type { ErrorInfo } from '../../core/common/error.ts'
import type { TopologyConfig } from '../../core/config/config.ts'
import type { Observation } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Plan } from '../../core/plan/types.ts'
import type { DialFailure } from './agent-plan.ts'
import type { DropHistory } from './drops.ts'
import type { EpmdNames, Reach } from './reach.ts'
import type { Role } from './role.ts'

/** What is known at one moment. An absent field means that there is nothing of its kind. */
export interface Facts {
  /** In ms since the Unix epoch, as are all times here. */
  readonly now: number
  readonly self: NodeName
  readonly role: Role
  readonly topologies: Readonly<
    Record<string, Pick<TopologyConfig, 'policy' | 'sources' | 'hosts' | 'intervalMs' | 'groupBy'>>
  >
  /** The last result of `plan()`, unchanged, and what it has thrown since. */
  readonly plan: Plan | undefined
  readonly planError?: ErrorInfo | undefined
  readonly isPaused?: boolean
  /** The last list of connections. Undefined before the first one. */
  readonly links: ReadonlySet<NodeName> | undefined
  /** Why the last attempt to list them failed, or why its result may be stale. */
  readonly linksError?: ErrorInfo | undefined
  /** At a controller: since when each node in `links` that has stopped responding is silent. Only its peers still vouch for it. */
  readonly silent?: ReadonlyMap<NodeName, number> | undefined
  /** At a controller: the nodes that have shut down in order. */
  readonly ended?: ReadonlySet<NodeName> | undefined
  readonly drops?: DropHistory | undefined
  /** The peers whose last dial failed. */
  readonly failures?: ReadonlyMap<NodeName, FailedDial> | undefined
  /** Set if no node is dialled again, as in `rollcall plan`. Each node that is not connected then counts as failing. */
  readonly isDryRun?: boolean
  /** When each disputed disconnect is tried again. */
  readonly disputes?: ReadonlyMap<NodeName, number> | undefined
  /** The topologies that have been formed since the node last started. */
  readonly wasFormed?: ReadonlySet<string> | undefined
  /** The topologies in which it was the first node (first-node.ts) at the last plan. */
  readonly wasFirst?: ReadonlySet<string> | undefined
  /** When the node last started, left or did not respond. */
  readonly watchedSince?: number | undefined
  /** The topologies with a source that has neither responded nor failed since the agent started. */
  readonly pendingTopologies?: ReadonlySet<string> | undefined
  /** Whether `discover` has been called. */
  readonly hasDiscovered?: boolean | undefined
  /** The sightings at the last plan. */
  readonly sightings?: Sightings | undefined
  /** The Erlang nodes with a lease, for each topology whose only source is a discovery function's registry. */
  readonly leased?: ReadonlyMap<string, readonly NodeName[]> | undefined
  /** What the last dial of each peer found in its place. */
  readonly epmdNames?: ReadonlyMap<NodeName, EpmdNames> | undefined
  /** Why this node stays out of its cluster, one message for each peer that it cannot connect to. */
  readonly outFor?: readonly string[] | undefined
  /** Only at a controller. */
  readonly groupOf?: GroupOf | undefined
  readonly unnamed?: readonly UnnamedAddress[] | undefined
  /** Visible nodes in the cluster that no source lists, and listed nodes that run with `-hidden`. */
  readonly unlisted?: readonly NodeName[] | undefined
  readonly hidden?: readonly NodeName[] | undefined
  /** Nodes that are connected to a group with another basename. */
  readonly merged?: readonly NodeName[] | undefined
  /** Connected nodes whose `global:sync` hangs. */
  readonly unsynced?: readonly NodeName[] | undefined
}

/** The name of a node's group. */
export type GroupOf = (node: NodeName) => string

/** The last dial of a peer, and what it shows. */
export interface FailedDial {
  readonly error: DialFailure
  readonly reach: Reach
  /** Whether an earlier dial found it stopped, and none has reached it since. Its host may be off by now. */
  readonly wasStopped?: boolean
  /** Its host does not resolve. */
  readonly isUnresolved?: true
  /** Its host's epmd lists no node. */
  readonly isHostEmpty?: true
  /** With `pair_apart`: the two nodes that cannot connect to each other. */
  readonly pair?: readonly NodeName[]
}

/** What was last seen of an expected member or an unnamed address: see sightings.ts. */
export interface Sighting {
  /** The node's name, or the address. */
  readonly name: string
  /** Its group at a controller, and otherwise its topology. Undefined for an address. */
  readonly group: string | undefined
  readonly reach: Reach
  readonly isListed: boolean
  /** What the last complete responses said about it. */
  readonly listing: 'listed' | 'delisted' | 'unknown'
  /** Whether it has shut down in order. */
  readonly hasEnded: boolean
  /** Whether it is or was connected, and has not been seen to stop since. */
  readonly wasConnected: boolean
  /** Set if it was running and could not be connected. Only a lasting refusal is remembered during silence. */
  readonly refusal: { readonly code: string; readonly since: number; readonly isLasting: boolean } | undefined
}

/** The sightings of each topology. */
export type Sightings = ReadonlyMap<string, readonly Sighting[]>

/**
 * A listed address at which a controller has found no node that it could name, and why. It counts like a member that is not connected, so a verdict
 * is the same whether or not the source has a `basename`.
 */
export interface UnnamedAddress extends Readonly<ErrorInfo> {
  readonly host: string
  readonly reach: Reach
  /** Since when the address has been like this. */
  readonly since: number
}

/** The observation of a controller's source that lists only addresses. */
export type ScannedObservation = Observation & { readonly unnamed?: readonly UnnamedAddress[] }

/** The observation of a discovery function whose only source is a registry has its Erlang nodes in `leased`. */
export type LeasedObservation = Observation & { readonly leased?: readonly NodeName[] }

/** The unnamed addresses in the last observation of each source. Several sources can list one address. */
export function unnamedIn(observations: Iterable<ScannedObservation>): UnnamedAddress[] {
  const all = [...observations].flatMap(({ unnamed = [] }) => unnamed)
  return [...new Map(all.map((address) => [address.host, address])).values()]
}
