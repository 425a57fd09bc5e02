// `rollcall plan` queries the sources itself, so that it can try a new config or version. One lookup cannot tell for how long a node has been
// missing, so the history comes from the running agent, else from its state file.
import { type Config, isController } from '../../core/config/config.ts'
import { describeError, RollcallError } from '../../core/common/error.ts'
import { hasMarkup } from '../../core/model/node-list.ts'
import { isNodeName, type NodeName } from '../../core/model/node-name.ts'
import { plan as decide } from '../../core/plan/plan.ts'
import type { Log } from '../../runtime/log.ts'
import { requireNodes } from '../../agent/config/require-nodes.ts'
import { unnamedIn } from '../../agent/state/facts.ts'
import { configuredGroups } from '../../agent/state/groups.ts'
import { roleOf } from '../../agent/state/role.ts'
import { snapshotOf } from '../../agent/state/snapshot.ts'
import {
  ageState,
  readStateFile,
  type StateFileContents,
  withoutDates,
  withoutDials,
  writeState,
} from '../../agent/run/state-file.ts'
import { queryTopologies } from '../remote/query-sources.ts'
import { describePlan } from './describe-plan.ts'
import { queryNodes, type KnownLinks } from './known-links.ts'
import { queryAgent, withAgentSteps } from './running-plan.ts'
import { type CommonOptions, chooseTopology, loadNodeConfig } from '../project/load-config.ts'
import { printJson, printLines } from '../terminal/print.ts'

interface PlanOptions extends CommonOptions {
  connected?: string
  state?: string
}

/**
 * Prints what a round would do, and why, without changing any connection. It starts from the connections in `connected`, or else from the current
 * ones if the agent or the nodes report them. Returns 1 if a source failed.
 */
export async function plan(options: PlanOptions, topology?: string): Promise<number> {
  const assumed = parseConnected(options.connected)
  const { config, log, digest } = await loadNodeConfig(options)
  const selected = topology === undefined ? Object.entries(config.topologies) : [chooseTopology(config, topology)]
  requireNodes(Object.fromEntries(selected))
  // A plan for one topology would remove the state of the others from the file.
  if (options.state !== undefined && selected.length < Object.keys(config.topologies).length) {
    const reason = 'The state file covers all topologies, so leave out the topology name.'
    throw new RollcallError('usage', `Cannot use --state with only the topology ${topology}. ${reason}`)
  }
  const ownState = options.state === undefined ? undefined : await readStateFile(options.state, log)
  const topologies = await queryTopologies(selected, { config, log })
  const agent = assumed === undefined ? await queryAgent({ config, file: options.config, digest }) : undefined
  // With --connected or --state, the user says where the plan starts.
  const usesHistory = assumed === undefined && options.state === undefined
  const agentState = usesHistory && agent === undefined ? await readAgentState(config, log) : undefined
  const edited = usesHistory ? agent?.stateBeforeEdit : undefined
  // The agent may have queried its own sources since the lookups above.
  const before = ownState?.saved ?? agentState?.saved ?? (edited && withoutDates(withoutDials(edited)))
  const known: KnownLinks = assumed
    ? { links: assumed }
    : (agent?.known ?? (await queryNodes(topologies, { config, before })))
  const { links, failures } = known

  const now = Date.now()
  const input = { self: config.node, isController: isController(config), now, links, topologies }
  const made = decide(before && ageState(before, { now, topologies }), input)
  const observations = Object.values(topologies).flatMap((each) => each.observations)
  const role = roleOf(input.isController)
  const own = snapshotOf({
    now,
    self: config.node,
    role,
    topologies: Object.fromEntries(selected),
    plan: made,
    links: new Set(links),
    failures,
    isDryRun: true,
    isPaused: usesHistory && (agent?.plan.paused ?? agentState?.isPaused ?? false),
    unnamed: unnamedIn(observations),
    groupOf: input.isController ? configuredGroups(config) : undefined,
  })
  const shown = { plan: own.plan ?? made, roster: own }
  const followsAgent = usesHistory && agent !== undefined && edited === undefined
  const { plan: decided, roster } = followsAgent ? withAgentSteps(shown, agent) : shown
  if (options.state !== undefined)
    await writeState(options.state, { ...decided.state, ...(ownState?.isPaused && { paused: true }) })

  const stateFile = agentState?.saved && config.agent.state
  if (options.json) printJson(decided)
  else printLines(describePlan(decided, { ...input, role, known, roster, stateFile, stateBeforeEdit: edited }))
  return observations.some(({ outcome }) => outcome === 'failed') ? 1 : 0
}

function parseConnected(connected: string | undefined): NodeName[] | undefined {
  if (connected === undefined) return undefined
  const nodes = connected.split(',').filter((node) => node !== '')
  const wrong = nodes.find((node) => !isNodeName(node) || hasMarkup(node))
  if (wrong === undefined) return nodes
  const advice = 'Pass comma-separated names like app@10.0.0.1.'
  throw new RollcallError('usage', `Invalid node name ${JSON.stringify(wrong)} in --connected. ${advice}`)
}

/** Reads `agent.state` as the next agent would. Only the agent's user can read that file, so other users get a plan without it. */
async function readAgentState({ agent: { state: file } }: Config, log: Log): Promise<StateFileContents | undefined> {
  if (file === undefined) return undefined
  try {
    const { saved, ...rest } = await readStateFile(file, log)
    return { ...rest, saved: saved && withoutDials(saved) }
  } catch (error) {
    const { code, message } = describeError(error)
    log.warn({ code }, `cannot read the state file, so this plan does not show pending removals: ${message}`)
    return undefined
  }
}
