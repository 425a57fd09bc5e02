// Without a running agent, `rollcall plan` asks the nodes themselves, over short-lived hidden connections.
import type { BeamConfig, Config } from '../../core/config/config.ts'
import type { PlanTopology } from '../../core/plan/types.ts'
import { describeError, type ErrorInfo } from '../../core/common/error.ts'
import { whyNotDialable } from '../../core/model/allowlist.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { State } from '../../core/plan/state.ts'
import { traitsOf } from '../../core/model/dial-errors.ts'
import { meshesOf, unlistedPeers } from '../../agent/controller/cluster-view.ts'
import type { FailedDial } from '../../agent/state/facts.ts'
import { reachOf } from '../../agent/state/reach.ts'
import { configuredGroups } from '../../agent/state/groups.ts'
import { addressesIn, membersOf } from '../../agent/state/members.ts'
import { forEachNode, queryLinks, type DialTarget } from '../doctor/node.ts'
import { viewNodes } from '../doctor/node-views.ts'
import { probePeer } from '../doctor/peers.ts'
import { planFromScratch } from '../doctor/sources.ts'

/** The connections that a plan begins with. */
export interface KnownLinks {
  readonly links: readonly NodeName[]
  /** Who reported them. Undefined if they are assumed. */
  readonly by?: 'its agent says' | 'the node says' | 'the nodes say'
  /** Why nobody could report them. */
  readonly unknown?: string
  /** Why a node refuses or cannot be reached. */
  readonly failures?: ReadonlyMap<NodeName, FailedDial>
  /** Visible nodes in a controller's cluster that no source lists. */
  readonly unlisted?: readonly NodeName[]
  /** Peers that stay connected although the sources have stopped listing them. */
  readonly delisted?: readonly NodeName[]
  /** Whether the sources have stopped listing this node. */
  readonly selfUnlisted?: boolean
}

type NodeConfig = Config & { readonly node: NodeName }

/** Whether an error leaves open if a real dial would fail. */
function isInconclusive(code: string): boolean {
  const { cause } = traitsOf(code)
  return cause === 'caller' || cause === 'not_erlang'
}

/**
 * Asks the node for its connections, or for a controller all nodes that the sources or the state `before` know. Also finds out which of the
 * unconnected nodes would refuse a dial.
 */
export async function queryNodes(
  topologies: Record<string, PlanTopology>,
  { config, before }: { config: NodeConfig; before: State | undefined },
): Promise<KnownLinks> {
  const { distribution } = config
  if (distribution === undefined) return { links: [] }
  const beam = 'beam' in distribution ? distribution.beam : undefined
  const targets = targetsOf(topologies, { config, before })
  if (beam?.mode === 'controller') return await queryCluster(targets, { config, beam })
  const known = await queryLocalNode(config, distribution)
  if (beam === undefined) return known
  const unconnected = targets.filter(({ node }) => !known.links.includes(node))
  const probe = (target: DialTarget) => probePeer(target, { self: config.node, beam, env: process.env })
  const errors = await forEachNode(unconnected, probe, () => undefined)
  // The probe uses a different name than the local node, which an allow list may still admit.
  const refusals = errors.map((error) => (error?.code === 'not_allowed' ? undefined : error))
  return { ...known, failures: failuresOf(unconnected.map(({ node }, index) => [node, refusals[index]])) }
}

function targetsOf(
  topologies: Record<string, PlanTopology>,
  { config, before }: { config: NodeConfig; before: State | undefined },
): DialTarget[] {
  const { connect } = planFromScratch(topologies, { config, links: [] })
  if (before?.self !== config.node) return connect
  const addresses = addressesIn(before)
  const remembered = Object.entries(topologies).flatMap(([name, topology]) =>
    membersOf(before, name)
      .map((node): DialTarget => {
        const address = addresses.get(node)
        return address === undefined ? { node } : { node, address }
      })
      // The state may be older than `hosts`.
      .filter((target) => target.node !== config.node && whyNotDialable(target, topology) === undefined),
  )
  return [...new Map([...remembered, ...connect].map((target) => [target.node, target])).values()]
}

async function queryLocalNode(
  { node: self }: NodeConfig,
  distribution: NonNullable<Config['distribution']>,
): Promise<KnownLinks> {
  // The agent itself is the node.
  if ('beam' in distribution && distribution.beam.mode === 'member') {
    return { links: [], unknown: 'its agent is not running' }
  }
  try {
    return { links: await queryLinks(distribution, { self, env: process.env }), by: 'the node says' }
  } catch (error) {
    return { links: [], unknown: `the node could not be queried: ${describeError(error).message}` }
  }
}

async function queryCluster(
  targets: readonly DialTarget[],
  { config, beam }: { config: NodeConfig; beam: BeamConfig },
): Promise<KnownLinks> {
  if (targets.length === 0) return { links: [], unknown: 'there are no known nodes to query' }
  const { node: self, isDefaultName } = config
  const views = await viewNodes(targets, { beam, self, isDefaultName, env: process.env })
  const seen = [...views].flatMap(([node, view]) => ('error' in view ? [] : [[node, view] as const]))
  const errors = [...views].flatMap(([node, view]) =>
    'error' in view ? [[node, describeError(view.error)] as const] : [],
  )
  const failures = failuresOf(errors)
  const [[, first] = []] = errors
  if (seen.length === 0) return { links: [], unknown: `no listed node could be queried: ${first?.message}`, failures }
  const links = [...meshesOf(new Map(seen), Map.groupBy(views.keys(), configuredGroups(config))).values()].flat()
  const unlisted = unlistedPeers(
    seen.map(([, view]) => view),
    (node) => views.has(node),
  )
  return { links, by: 'the nodes say', failures, unlisted }
}

function failuresOf(errors: readonly (readonly [NodeName, ErrorInfo | undefined])[]): Map<NodeName, FailedDial> {
  const at = Date.now()
  const failures = new Map<NodeName, FailedDial>()
  for (const [node, error] of errors) {
    if (error === undefined || isInconclusive(error.code)) continue
    failures.set(node, {
      error: { code: error.code, message: error.message, at, attempt: 1, since: at },
      reach: reachOf(error),
    })
  }
  return failures
}
