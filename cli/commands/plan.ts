// `rollcall plan` queries the sources itself, so that it can try a new config or version. One lookup cannot tell for how long a node has been
// missing, so the history comes from the running agent, else from its state file.
import { type Config, isController } from '../../core/config/config.ts'
import { describeError, RollcallError } from '../../core/common/error.ts'
import { isNodeName, type NodeName } from '../../core/model/node-name.ts'
import { plan as decide } from '../../core/plan/plan.ts'
import type { State } from '../../core/plan/state.ts'
import type { Log } from '../../runtime/log.ts'
import { withFailures } from '../../agent/loop/dialler.ts'
import { configuredGroups, withGroups } from '../../agent/loop/groups.ts'
import { peersOf } from '../../agent/loop/peer-states.ts'
import { ageState, readState, withoutDials, writeState } from '../../agent/loop/state-file.ts'
import { askAll, LISTEN_MS } from '../shared/query-sources.ts'
import { describePlan } from './describe-plan.ts'
import { askNodes, type KnownLinks } from './known-links.ts'
import { askAgent, withAgentSteps } from './running-plan.ts'
import { type CommonOptions, chooseTopology, openAsNode } from '../shared/load-config.ts'
import { printJson, printLines } from '../shared/print.ts'

interface PlanOptions extends CommonOptions {
  connected?: string
  state?: string
}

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
  const ownState = given.state === undefined ? undefined : await readState(given.state, log)
  const topologies = await askAll(asked, { config, hasCookie: true, log, listenMs: LISTEN_MS })
  const agent = assumed === undefined ? await askAgent({ config, file: given.config }) : undefined
  // With --connected or --state, the user says where the plan starts.
  const usesHistory = assumed === undefined && given.state === undefined
  const agentState = usesHistory && agent === undefined ? await readAgentState(config, log) : undefined
  const before = ownState ?? agentState
  const known: KnownLinks = assumed
    ? { links: assumed }
    : (agent?.known ?? (await askNodes(topologies, { config, before })))
  const { links, failures } = known

  const now = Date.now()
  const input = { self: config.node, isController: isController(config), now, links, topologies }
  const made = decide(before && ageState(before, { now, topologies }), input)
  const grouping = { topologies: config.topologies, groupOf: configuredGroups(config), links: new Set(links) }
  const own = withFailures(input.isController ? withGroups(made, grouping) : made, failures)
  const { plan: decided, peers } =
    usesHistory && agent !== undefined ? withAgentSteps(own, agent) : { plan: own, peers: peersOf(own, new Set(links)) }
  if (given.state !== undefined) await writeState(given.state, decided.state)

  const stateFile = agentState && config.agent.state
  if (given.json) printJson(decided)
  else printLines(describePlan(decided, { ...input, known, peers, stateFile }))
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

/** Reads `agent.state` as the next agent would. Only the agent's user may read that file, and others still get a plan. */
async function readAgentState({ agent: { state: file } }: Config, log: Log): Promise<State | undefined> {
  if (file === undefined) return undefined
  try {
    const state = await readState(file, log)
    return state && withoutDials(state)
  } catch (error) {
    const { code, message } = describeError(error)
    log.warn({ code }, `This plan does not show pending removals, because the state file cannot be read: ${message}`)
    return undefined
  }
}
