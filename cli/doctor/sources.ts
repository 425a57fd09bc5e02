// The `sources` checks of doctor: one lookup in each source, and whether the results list this node.
import { isController } from '../../core/config/config.ts'
import type { Plan, PlanEvent, PlanTopology } from '../../core/plan/types.ts'
import { joinMessages } from '../../core/common/excerpt.ts'
import type { Observation } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { noticesOf, upstreamErrorOf } from '../../core/model/notice.ts'
import { CONTAINER_ADVICE } from '../../core/model/outside-hosts.ts'
import { plan } from '../../core/plan/plan.ts'
import { ownEntry } from '../../core/plan/state.ts'
import { queryTopologies } from '../remote/query-sources.ts'
import { type CheckContext, type CheckResult, failed, passed, warned, failedWith } from './check.ts'

// These events have no advice of their own, and every finding of doctor needs a next step.
const ADVICE: Partial<Record<PlanEvent['type'], string>> = {
  members_skipped: `Correct the name at the source, or add your subnet's range or a wildcard under hosts. ${CONTAINER_ADVICE}`,
}

/** Queries every source once. Returns check results instead if a source cannot be opened. */
export async function querySourcesForCheck({
  config,
  log,
}: CheckContext): Promise<{ topologies: Record<string, PlanTopology> } | { results: CheckResult[] }> {
  try {
    return { topologies: await queryTopologies(Object.entries(config.topologies), { config, log }) }
  } catch (error) {
    return { results: [failed(error)] }
  }
}

/** What an agent that starts now would do with these responses, if it could dial every peer in one round. */
export function planFromScratch(
  topologies: Record<string, PlanTopology>,
  { config, links }: { config: CheckContext['config']; links: readonly NodeName[] },
): Plan {
  const eager = Object.entries(topologies).map(([name, each]) => {
    return [name, { ...each, policy: { ...each.policy, dialsPerRound: Infinity } }]
  })
  const who = { self: config.node, isController: isController(config) }
  return plan(undefined, { ...who, now: Date.now(), links, topologies: Object.fromEntries(eager) })
}

/** Says for each source whether it responded, and for each topology whether it lists this node. */
export function describeSources(topologies: Record<string, PlanTopology>, decided: Plan): CheckResult[] {
  return Object.entries(topologies).flatMap(([topology, { observations }]) => [
    ...(observations.length === 0 ? [passed(`${topology} has no sources, so there are no nodes to connect`)] : []),
    ...observations.flatMap((observation) => describeObservation(topology, observation)),
    ...describeSelf(topology, decided),
  ])
}

/** Says whether one source has responded, and what it lists. */
export function describeObservation(topology: string, observation: Observation): CheckResult[] {
  const about = `${topology}/${observation.source}`
  if (observation.outcome === 'failed') return [failedWith(observation.error, about)]
  const upstream = upstreamErrorOf(observation)
  if (upstream !== undefined) return [failedWith(upstream, about)]
  const { length } = observation.members
  const notices = noticesOf(observation, length)
  const warnings = notices.flatMap(({ kind, code = 'source_partial', message }) =>
    kind === 'warning' ? warned(`${about}: ${message}`, code) : [],
  )
  const reason = joinMessages(notices.flatMap(({ kind, message }) => (kind === 'warning' ? [] : message)))
  const listed = `${about} lists ${length} ${length === 1 ? 'member' : 'members'}`
  if (observation.outcome === 'partial' && observation.listens === undefined) {
    return [warned(`${listed}, but the response is partial: ${reason}`, 'source_partial'), ...warnings]
  }
  if (length > 0) return [passed(reason === '' ? listed : `${listed}: ${reason}`), ...warnings]
  const advice = 'Check the name or filter in the config, and that the nodes are registered there.'
  const empty = `${about} lists no nodes${reason === '' ? '' : ` (${reason})`}. ${advice}`
  return [warned(empty, 'source_empty'), ...warnings]
}

function describeSelf(topology: string, { events, state }: Plan): CheckResult[] {
  const notes = events.filter((event) => event.topology === topology)
  const noted = notes.filter(({ type }) => type === 'self_not_listed' || type === 'members_skipped')
  const sources = Object.values(ownEntry(state.topologies, topology)?.sources ?? {})
  const isListed = sources.some(({ listed }) => listed.includes(state.self))
  return [
    ...noted.map(({ type, message }) =>
      warned(`${topology}: ${joinMessages([message].concat(ADVICE[type] ?? []))}`, type),
    ),
    ...(isListed ? [passed(`${topology} lists this node`)] : []),
  ]
}
