import { isController } from '../../core/config/config.ts'
import type { Plan, PlanEvent, PlanTopology } from '../../core/plan/types.ts'
import { AnyCodeError } from '../../core/common/error.ts'
import { joinMessages } from '../../core/common/excerpt.ts'
import type { Observation } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { noticesOf } from '../../core/model/notice.ts'
import { plan } from '../../core/plan/plan.ts'
import { ownEntry } from '../../core/plan/state.ts'
import { askAll, LISTEN_MS } from '../shared/query-sources.ts'
import { type CheckContext, type CheckResult, failed, passed, warned } from './check.ts'

// The event comes to somebody who has just changed the config. Here it needs a next step.
const ADVICE: Partial<Record<PlanEvent['type'], string>> = {
  members_skipped: ': correct the name at the source, or allow its host under hosts',
}

/** Queries every source once. Gives the results of the check instead if a source cannot even be opened. */
export async function lookAtSources({
  config,
  log,
}: CheckContext): Promise<{ topologies: Record<string, PlanTopology> } | { results: CheckResult[] }> {
  try {
    const options = { config, hasCookie: true, log, listenMs: LISTEN_MS }
    return { topologies: await askAll(Object.entries(config.topologies), options) }
  } catch (error) {
    return { results: [failed(error)] }
  }
}

/** What an agent that starts now would do with these answers. It would dial every peer at once. */
export function planAnew(
  topologies: Record<string, PlanTopology>,
  { config, links }: { config: CheckContext['config']; links: readonly NodeName[] },
): Plan {
  const eager = Object.entries(topologies).map(([name, each]) => {
    return [name, { ...each, policy: { ...each.policy, dialsPerRound: Infinity } }]
  })
  const who = { self: config.node, isController: isController(config) }
  return plan(undefined, { ...who, now: Date.now(), links, topologies: Object.fromEntries(eager) })
}

/** Says for each source whether it answered, and for each topology whether it lists this node. */
export function describeSources(topologies: Record<string, PlanTopology>, decided: Plan): CheckResult[] {
  return Object.entries(topologies).flatMap(([topology, { observations }]) => [
    ...(observations.length === 0 ? [passed(`${topology} has no sources, so there is nobody to connect to`)] : []),
    ...observations.flatMap((observation) => describeObservation(topology, observation)),
    ...describeSelf(topology, decided),
  ])
}

function describeObservation(topology: string, observation: Observation): CheckResult[] {
  const about = `${topology}/${observation.source}`
  if (observation.outcome === 'failed') {
    const { code, message } = observation.error
    return [failed(new AnyCodeError(code, message), about)]
  }
  const { length } = observation.members
  const notices = noticesOf(observation, length)
  const warnings = notices.flatMap(({ kind, code = 'source_partial', message }) =>
    kind === 'warning' ? warned(`${about}: ${message}`, code) : [],
  )
  const reason = joinMessages(notices.flatMap(({ kind, message }) => (kind === 'warning' ? [] : message)))
  const listed = `${about} lists ${length} ${length === 1 ? 'member' : 'members'}`
  if (observation.outcome === 'partial' && observation.listens === undefined) {
    return [warned(`${listed}, and not all: ${reason}`, 'source_partial'), ...warnings]
  }
  if (length > 0) return [passed(reason === '' ? listed : `${listed}: ${reason}`), ...warnings]
  const advice = 'check the name or the filter in the config, and whether the nodes are registered there'
  const empty = `${about} answers, and lists no node${reason === '' ? '' : ` (${reason})`}: ${advice}`
  return [warned(empty, 'source_empty'), ...warnings]
}

function describeSelf(topology: string, { events, state }: Plan): CheckResult[] {
  const notes = events.filter((event) => event.topology === topology)
  const noted = notes.filter(({ type }) => type === 'self_not_listed' || type === 'members_skipped')
  const sources = Object.values(ownEntry(state.topologies, topology)?.sources ?? {})
  const isListed = sources.some(({ listed }) => listed.includes(state.self))
  return [
    ...noted.map(({ type, message }) => warned(`${topology}: ${message}${ADVICE[type] ?? ''}`, type)),
    ...(isListed ? [passed(`${topology} lists this node`)] : []),
  ]
}
