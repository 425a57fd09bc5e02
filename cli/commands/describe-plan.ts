// Formats the output of `rollcall plan`.
import { listNames } from '../../core/common/excerpt.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { State } from '../../core/plan/state.ts'
import type { PlanEvent, PlanTopology } from '../../core/plan/types.ts'
import type { AgentPlan, DialFailure } from '../../agent/state/agent-plan.ts'
import { describeTopology } from '../../agent/state/formation.ts'
import { isMember, membersOf } from '../../agent/state/members.ts'
import type { Roster } from '../../agent/state/peers.ts'
import type { Role } from '../../agent/state/role.ts'
import {
  CONFIG_CHANGED,
  describeReason,
  describeUnexpectedNodes,
  type StepReason,
} from '../../agent/status/sentences.ts'
import type { KnownLinks } from './known-links.ts'
import { describeOutcome } from './lookup.ts'

/** What a plan was made from. */
interface PlanSummary {
  readonly self: NodeName
  readonly role: Role
  readonly now: number
  readonly known: KnownLinks
  readonly roster: Roster
  readonly topologies: Record<string, PlanTopology>
  /** The agent's state file, if the plan continues from it. */
  readonly stateFile: string | undefined
  /** The state of a running agent that has another config. */
  readonly stateBeforeEdit: State | undefined
}

interface Step {
  readonly node: NodeName
  readonly reason: StepReason
  readonly until?: number
  readonly lastError?: DialFailure
}

/** Describes a plan for a person: the connections, each topology with its sources, then a line for each step. */
export function describePlan(plan: AgentPlan, summary: PlanSummary): string[] {
  const { self, role, roster, known, topologies: inputs, stateFile } = summary
  const topologies = Object.entries(inputs).flatMap(([topology, { policy, observations }]) => {
    const formed = plan.topologies[topology]?.formed === true
    const threshold = formed || policy.minPeers === undefined ? '' : `; minPeers is ${policy.minPeers}`
    return [
      `${topology}  ${describeTopology(topology, { formed, roster, role })}${threshold}`,
      ...observations.map((observation) => `  ${describeOutcome(observation)}`),
    ]
  })
  const steps = describeSteps(plan, summary)
  const notes = [
    // Source failures are already on the source lines.
    ...plan.events
      .filter(({ type }) => type !== 'member_listed' && type !== 'source_failed')
      .map((event) => describeNote(event, plan)),
    ...describeUnexpectedNodes(known).map(({ message }) => message),
    ...(summary.stateBeforeEdit === undefined ? [] : [CONFIG_CHANGED]),
  ]
  return [
    `${self}, ${describeLinks(summary, plan.groups?.length ?? 1)}`,
    ...(stateFile === undefined ? [] : [`continuing from ${stateFile}, which is not changed`]),
    ...topologies,
    ...(steps.length === 0 ? ['nothing to do'] : steps),
    ...notes.map((note) => line('note', note)),
  ]
}

/** An event's message may not name its node or source, so that comes first. */
function describeNote({ topology = '', source = '', node = source, message }: PlanEvent, plan: AgentPlan): string {
  // The source's own remarks are already on its line.
  const { reason = '' } = plan.topologies[topology]?.sources[source] ?? {}
  const note = message.replace(` (${reason})`, '')
  return node === '' ? note : `${node}: ${note}`
}

function describeLinks({ role, known: { links, by, unknown } }: PlanSummary, groups: number): string {
  const among = groups > 1 ? ` within ${groups} groups` : ' to each other'
  const count = `${links.length} ${links.length === 1 ? 'node is' : 'nodes are'}`
  if (by !== undefined) return `${by} that ${count} connected${role.kind === 'cluster' ? among : ''}`
  if (links.length > 0) return `assuming connections to ${links.join()}`
  return `assuming no connections, because ${unknown ?? '--connected lists none'}`
}

function describeSteps(plan: AgentPlan, summary: PlanSummary): string[] {
  const { self, now, topologies } = summary
  function describeStep(action: string, step: Step): string {
    const why = plan.paused && step.reason === 'round_full' ? 'the agent is paused' : describeReason(step, now)
    return line(action, `${step.node}  ${why}${step.lastError === undefined ? '' : `: ${step.lastError.message}`}`)
  }
  const failed = Object.values(topologies).flatMap(({ observations }) =>
    observations.flatMap(({ source, outcome }) => (outcome === 'failed' ? source : [])),
  )
  return [
    ...(plan.paused ? [line('paused', 'no connections change until you run rollcall resume')] : []),
    ...plan.connect.map((step) => describeStep('connect', step)),
    ...plan.disconnect.map((step) => describeStep('disconnect', step)),
    ...plan.hold.map((step) => describeStep('hold', step)),
    ...describeUnnamed(summary),
    ...describeDropped(plan, summary),
    ...(plan.leave
      ? [line('leave', `${self}  was asked to leave, is kept out of the cluster, or is no longer listed`)]
      : []),
    ...(failed.length > 0
      ? [line('unknown', `${listNames([...new Set(failed)])} failed, so there may be more nodes to connect`)]
      : describeNewlyMissing(plan, summary)),
  ]
}

/** Lists the connected nodes that were listed only by a source that the edit has removed. */
function describeDropped({ state }: AgentPlan, { stateBeforeEdit, known, topologies }: PlanSummary): string[] {
  const before = new Set(Object.keys(topologies).flatMap((topology) => membersOf(stateBeforeEdit, topology)))
  return known.links
    .filter((node) => before.has(node) && !isMember(state, node))
    .map((node) => line('unlisted', `${node}  its source is gone from the config; it stays connected`))
}

/** Lists the addresses without a member, with the cause unless a source's line has it already. */
function describeUnnamed({ roster: { unnamed = [] }, topologies }: PlanSummary): string[] {
  const reasons = Object.values(topologies).flatMap(({ observations }) => observations.map(describeOutcome))
  return unnamed.map(({ host, message }) => {
    const isSaid = reasons.some((reason) => reason.includes(message))
    return line('unnamed', `${host}  has no member${isSaid ? '' : `: ${message}`}`)
  })
}

/** Lists the connected nodes that the agent still considers listed, but that this lookup did not return. The list or the config has just changed. */
function describeNewlyMissing({ disconnect, hold }: AgentPlan, { roster, topologies }: PlanSummary): string[] {
  const observations = Object.values(topologies).flatMap((topology) => topology.observations)
  // A partial or truncated response says nothing about the nodes that it lacks.
  if (observations.some(({ outcome, members, most }) => outcome !== 'complete' || members.length === most)) return []
  const explained = new Set(
    [...observations.flatMap(({ members = [] }) => members), ...disconnect, ...hold].map(({ node }) => node),
  )
  return roster.peers
    .filter(({ node, state }) => state === 'connected' && !explained.has(node))
    .map(({ node }) => line('unlisted', `${node}  connected, but missing from this lookup`))
}

function line(action: string, text: string): string {
  return `${action.padEnd(10)}  ${text}`
}
