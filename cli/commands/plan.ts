import { isController } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import { isNodeName, type NodeName } from '../../core/model/node-name.ts'
import { plan as decide } from '../../core/plan/plan.ts'
import { type Plan, type PlanTopology } from '../../core/plan/types.ts'
import type { AgentPlan } from '../../agent/loop/dialler.ts'
import { describeFormation } from '../../agent/loop/readiness.ts'
import { configuredGroups, withGroups } from '../../agent/loop/groups.ts'
import { ageState, readState, writeState } from '../../agent/loop/state-file.ts'
import { askAll, LISTEN_MS } from '../shared/query-sources.ts'
import { describeOutcome } from './look.ts'
import { findLinks, type KnownLinks } from './known-links.ts'
import { type CommonOptions, chooseTopology, openAsNode } from '../shared/load-config.ts'
import { printJson, printLines } from '../shared/print.ts'

interface PlanOptions extends CommonOptions {
  connected?: string
  state?: string
}

// The reasons of a plan in plain words.
const WHY = {
  new: 'listed, and not connected yet',
  lost: 'its link was lost',
  retry: 'the last dial failed',
  leaving: 'it is leaving the mesh',
  absent: 'its sources have omitted it for long enough',
  dialling: 'a dial is under way',
  backoff: 'the next dial waits, after failed dials or lost connections',
  round_full: 'enough other dials are under way',
  grace: 'its sources omit it, but not yet for long enough (grace)',
  misses: 'its sources omit it, but not yet often enough (misses)',
  source_failed: 'a source that listed it is failing, and a failure removes no node',
  doubted: 'the source that omits it is doubted',
  budget: 'more nodes would be removed at once than the budget allows',
  limit: 'more nodes are omitted than the limit allows, so none of them is removed',
  policy: 'the policy does not allow it',
  disputed: 'its own agent disagrees with its removal',
  not_chosen: 'the mesh needs no connection between this node and it',
} satisfies Record<Plan['connect' | 'disconnect' | 'hold'][number]['reason'], string>

/**
 * Queries the sources once and prints what a round would do, with the reasons. It changes no connection. It begins with the connections in
 * `connected`, else with those that stand now, as far as somebody can be asked. Returns 1 if a source failed.
 */
export async function plan(given: PlanOptions, topology?: string): Promise<number> {
  const assumed = parseConnected(given.connected)
  const { config, log } = await openAsNode(given)
  const asked = topology === undefined ? Object.entries(config.topologies) : [chooseTopology(config, topology)]
  // A plan for one topology would remove the state of the others from the file.
  if (given.state !== undefined && asked.length < Object.keys(config.topologies).length) {
    const expected = 'expected --state without a topology, because the file has the state of all topologies'
    throw new RollcallError('usage', `[plan] ${expected}, got --state and ${topology}`)
  }
  const before = given.state === undefined ? undefined : await readState(given.state, log)
  const topologies = await askAll(asked, { config, hasCookie: true, log, listenMs: LISTEN_MS })
  const known = assumed === undefined ? await findLinks(topologies, { config, file: given.config }) : undefined
  const links = assumed ?? (known !== undefined && 'links' in known ? known.links : [])
  const now = Date.now()
  const input = { self: config.node, isController: isController(config), now, links, topologies }
  const made = decide(before && ageState(before, { now, topologies }), input)
  const grouping = { topologies: config.topologies, groupOf: configuredGroups(config), links: new Set(links) }
  const decided = input.isController ? withGroups(made, grouping) : made
  if (given.state !== undefined) await writeState(given.state, decided.state)
  if (given.json) printJson(decided)
  else printLines(describePlan(decided, { ...input, known }))
  const observations = Object.values(topologies).flatMap((each) => each.observations)
  return observations.some(({ outcome }) => outcome === 'failed') ? 1 : 0
}

function parseConnected(connected: string | undefined): NodeName[] | undefined {
  if (connected === undefined) return undefined
  const nodes = connected.split(',').filter((node) => node !== '')
  const wrong = nodes.find((node) => !isNodeName(node))
  if (wrong === undefined) return nodes
  const expected = 'expected --connected as node names like app@10.0.0.1, separated by commas'
  throw new RollcallError('usage', `[plan] ${expected}, got ${JSON.stringify(wrong)}`)
}

interface PlanSummary {
  self: NodeName
  isController: boolean
  now: number
  links: readonly NodeName[]
  /** Who listed the links. Undefined if the user did. */
  known: KnownLinks | undefined
  topologies: Record<string, PlanTopology>
}

function describeLinks(
  { isController, links, known = { unknown: '--connected lists none' } }: PlanSummary,
  groups: number,
): string {
  const among = groups > 1 ? ` within ${groups} groups` : ' to each other'
  const count = `${links.length} ${links.length === 1 ? 'node is' : 'nodes are'}`
  if ('by' in known) return `${known.by} that ${count} connected${isController ? among : ''}`
  return `assuming ${links.length === 0 ? `no links, because ${known.unknown}` : `links to ${links.join()}`}`
}

function describePlan(plan: Plan & Pick<AgentPlan, 'groups'>, summary: PlanSummary): string[] {
  const { self, isController, now, links, topologies: asked } = summary
  function describeTopology(topology: string): string {
    if (plan.topologies[topology]?.formed) return `${topology}  formed`
    const minPeers = asked[topology]?.policy.minPeers
    return `${topology}  not formed: ${describeFormation(topology, { plan, links: new Set(links), minPeers, isController })}`
  }
  const topologies = Object.keys(plan.topologies).flatMap((topology) => [
    describeTopology(topology),
    ...(asked[topology]?.observations ?? []).map((observation) => `  ${describeOutcome(observation)}`),
  ])
  const steps = [
    ...plan.connect.map(({ node, reason }) => `connect     ${node}  ${WHY[reason]}`),
    ...plan.disconnect.map(({ node, reason }) => `disconnect  ${node}  ${WHY[reason]}`),
    ...plan.hold.map(({ node, reason, until }) => `hold        ${node}  ${WHY[reason]}${describeUntil(until, now)}`),
    ...(plan.leave ? [`leave       ${self}  no source lists it any more`] : []),
  ]
  const events = plan.events
    .filter(({ type }) => type !== 'member_listed')
    .map(({ message }) => `note        ${message}`)
  return [
    `${self}, ${describeLinks(summary, plan.groups?.length ?? 1)}`,
    ...topologies,
    ...(steps.length === 0 ? ['nothing to do'] : steps),
    ...events,
  ]
}

function describeUntil(until: number | undefined, now: number): string {
  return until === undefined ? '' : `, for another ${Math.ceil((until - now) / 1_000)} s`
}
