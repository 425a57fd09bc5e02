// What `rollcall plan` takes from a running agent.
import type { NodeName } from '../../core/model/node-name.ts'
import type { State } from '../../core/plan/state.ts'
import type { AgentPlan } from '../../agent/state/agent-plan.ts'
import { type PeerReport, peersAt, peersOf, type Roster } from '../../agent/state/peers.ts'
import { reachOf } from '../../agent/state/reach.ts'
import type { AgentStatus } from '../../agent/status/status.ts'
import { type AgentLocation, readReport, readStatus } from '../remote/running-agent.ts'
import type { KnownLinks } from './known-links.ts'

/** The last plan of the running agent, and its view of each peer. */
interface RunningAgent extends Roster {
  readonly plan: Omit<AgentPlan, 'state'>
  readonly known: KnownLinks
  /** Set if the agent runs another config. Its steps then do not apply, and a reload would go on from this state. */
  readonly stateBeforeEdit: State | undefined
}

/** What `rollcall plan` prints. */
interface ShownPlan {
  readonly plan: AgentPlan
  readonly roster: Roster
}

type PlanReport = Omit<AgentPlan, 'state'> & Pick<AgentStatus, 'error'> & { links: NodeName[]; state?: State }

/** Asks the running agent. Returns undefined if none responds, or if its plan is out of date. */
export async function queryAgent(location: AgentLocation): Promise<RunningAgent | undefined> {
  const status = await readStatus(location).catch(() => undefined)
  if (status === undefined) return undefined
  const path = status.configChanged ? '/v1/plan?state' : '/v1/plan'
  const plan = await readReport<PlanReport>(path, location).catch(() => undefined)
  if (plan === undefined || plan.error !== undefined) return undefined
  const failures = new Map(
    [...plan.connect, ...plan.hold].flatMap(({ node, lastError: error }) =>
      error ? [[node, { error, reach: reachOf(error) }] as const] : [],
    ),
  )
  const { unlisted = [], delisted = [], selfUnlisted = false } = status
  return {
    plan,
    stateBeforeEdit: plan.state,
    peers: status.peers,
    unnamed: status.unnamed,
    known: { links: plan.links, by: 'its agent says', failures, unlisted, delisted, selfUnlisted },
  }
}

/**
 * Replaces the steps for the nodes that the agent knows with the agent's own. A node that only this lookup lists keeps its step: the config may be
 * newer than the agent.
 */
export function withAgentSteps({ plan: own, roster }: ShownPlan, agent: RunningAgent): ShownPlan {
  const { plan: running, known } = agent
  const topologies = Object.keys(own.topologies)
  const isElsewhere = (peer: PeerReport) => peer.topologies?.every((name) => !topologies.includes(name)) ?? false
  const elsewhere = new Set(agent.peers.filter(isElsewhere).map(({ node }) => node))
  const decided = new Set(
    [...agent.peers, ...running.connect, ...running.disconnect, ...running.hold].map(({ node }) => node),
  )

  const isNews = (node: NodeName) => !decided.has(node) || elsewhere.has(node)

  function merge<Step extends { node: NodeName }>(theirs: readonly Step[], ours: readonly Step[]): Step[] {
    const added = running.leave ? [] : ours.filter(({ node }) => isNews(node))
    return [...theirs.filter(({ node }) => !elsewhere.has(node)), ...added]
  }

  const reports = Object.entries(own.topologies).map(([name, report]) => {
    const { formed, guard } = Object.hasOwn(running.topologies, name) ? (running.topologies[name] ?? report) : report
    return [name, { ...report, formed, ...(guard && { guard }) }]
  })
  const plan: AgentPlan = {
    ...own,
    connect: merge(running.connect, own.connect),
    disconnect: merge(running.disconnect, own.disconnect),
    hold: merge(running.hold, own.hold),
    leave: running.leave,
    topologies: Object.fromEntries(reports),
    ...(running.groups && { groups: running.groups }),
    ...(running.paused && { paused: true }),
  }
  const theirs = agent.peers.filter((peer) => !isElsewhere(peer))
  const counted = new Set(theirs.map(({ node }) => node))
  // The agent has a step for a retired node, but does not report it as a peer.
  const isRetired = (node: NodeName) => agent.peers.length > 0 && decided.has(node) && !elsewhere.has(node)
  const ours = peersOf(plan, new Set(known.links)).filter(({ node }) => !counted.has(node) && !isRetired(node))
  const peers = [...theirs, ...ours]
  // The agent may know the node at an address where this lookup could name none.
  const unnamed = roster.unnamed?.filter(
    ({ host }) => peersAt(host, peers).length === 0 || agent.unnamed?.some((each) => each.host === host),
  )
  return { plan, roster: { peers, unnamed } }
}
