// `rollcall status` fetches the report of the running agent and formats it to fit on one screen, with the problems first. `rollcall events` follows
// the agent's events.
import type { IncomingMessage } from 'node:http'
import type { PlanTopologyReport, SourceReport } from '../../core/plan/types.ts'
import type { RecentEvent } from '../../agent/run/events.ts'
import { describeConnected, describeTopology } from '../../agent/state/formation.ts'
import type { NotReadyCause } from '../../agent/state/ready.ts'
import { describeLookup } from '../../agent/status/describe-source.ts'
import {
  CONFIG_CHANGED,
  describeGroup,
  describeLastDisconnect,
  describeRemoval,
  describeUnexpectedNodes,
  mentions,
} from '../../agent/status/sentences.ts'
import {
  isInUnreachablePair,
  countConnected,
  type PeerConnectionState,
  type PeerReport,
  rosterOf,
} from '../../agent/state/peers.ts'
import type { GroupReport } from '../../agent/state/agent-plan.ts'
import type { AgentStatus } from '../../agent/status/status.ts'
import { isFullyConnected, type MeshReport } from '../../agent/run/survey.ts'
import { type Role, roleOf } from '../../agent/state/role.ts'
import type { CommonOptions } from '../project/load-config.ts'
import { locateAgent } from '../remote/locate-agent.ts'
import { describeDuration } from '../../core/schema/duration.ts'
import { printJson, printLines, writeStdout } from '../terminal/print.ts'
import { readReport, readStatus, requestReport } from '../remote/running-agent.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { Expectation } from '../remote/function-health.ts'
import { printableJson } from '../../core/common/excerpt.ts'
import { describeMesh } from './describe-mesh.ts'
import { functionStatus } from './function-status.ts'
import { defaultFunctionUrl } from '../remote/function-url.ts'

// Together with the sources, these fit on one screen. `--json` has everything.
const MAX_CONNECTED = 5
const MAX_OTHERS = 15
const MAX_DISCONNECTS = 5
const MAX_EVENTS = 8
// The sort order: pairs that cannot connect (0), refusals, other missing peers (2), pending removals.
const RANKS: Partial<Record<PeerConnectionState, number>> = { refused: 1, connected: 3 }
const OUT_OF_DATE = 'The rest is the last known state, and may be out of date.'

/**
 * Prints the status of the running agent, or with `mesh` the connections between all members. Returns 1 unless the agent is healthy (see
 * agent/state/verdicts.ts), or with `mesh` unless every expected member responded and has all its connections.
 */
export async function status(options: CommonOptions & Expectation & { mesh?: boolean; url?: string }): Promise<number> {
  if (options.url !== undefined) return await functionStatus(options.url, options)
  const url = options.mesh ? undefined : await defaultFunctionUrl(options.config)
  if (url !== undefined) return await functionStatus(url, { ...options, isDefault: true })
  // An agent's verdict would let a deploy script pass without the check that it has asked for.
  if ((options.group ?? options.members) !== undefined) {
    throw new RollcallError('usage', '--group and --members need a discovery function. Pass its URL with --url.')
  }
  const location = await locateAgent(options)
  if (options.mesh) {
    const report = await readReport<MeshReport>('/v1/mesh?fresh', location)
    if (options.json) printJson(report)
    else printLines(describeMesh(report))
    return isFullyConnected(report) ? 0 : 1
  }
  const agent = await readStatus(location)
  if (options.json) printJson(agent)
  else printLines(describeStatus(agent))
  return agent.health.status === 'true' ? 0 : 1
}

/** Describes the status of an agent for a person. */
export function describeStatus(agent: AgentStatus): string[] {
  const { at, health, paused, topologies, peers, groups = [], events } = agent
  const { causes = agent.missing.map((message): NotReadyCause => ({ message })) } = agent
  const ago = (then: number) => `${describeDuration(at - then)} ago`
  return [
    describeAgent(agent),
    // The lines of a topology below say why it is not formed.
    ...causes.flatMap(({ topology, message }) => (topology === undefined ? `  ${message}` : [])),
    ...(health.status !== 'true' && causes.length === 0 ? [`  ${health.message}`] : []),
    ...(paused ? ['paused: no connections change until you run rollcall resume'] : []),
    ...(agent.configChanged ? [CONFIG_CHANGED] : []),
    '',
    ...(agent.error !== undefined && Object.keys(topologies).length > 0 ? [OUT_OF_DATE] : []),
    ...Object.entries(topologies).flatMap(([name, report]) => describeSources(name, report, agent)),
    '',
    ...describePeers(peers, { now: at, role: roleOf(agent.controller), groups }),
    ...describeUnnamed(agent),
    ...describeUnexpectedNodes(agent).map(({ message }) => message),
    ...describeDisconnects(agent),
    ...(events.length === 0 ? [] : ['', 'recent events']),
    ...events
      .slice(0, MAX_EVENTS)
      .map((event) => `  ${ago(event.at).padEnd(10)}  ${describeEvent(withoutRepeatedNode(event))}`),
  ]
}

function describeAgent(agent: AgentStatus): string {
  const { self, version, missing, error } = agent
  const role = roleOf(agent.controller)
  const state = `${missing.length === 0 ? '' : 'not '}${role.words.state}`
  const connections = error === undefined ? describeConnected(agent, role) : 'connections unknown'
  return `${role.words.agent} ${self} (${version}): ${state}, ${connections}`
}

function withoutRepeatedNode({ node, ...event }: RecentEvent): RecentEvent {
  return node === undefined || mentions(event.message, node) ? event : { ...event, node }
}

/** Describes an event in one line: `nodeup  b@10.0.0.2: node connected`. */
function describeEvent({ type, topology, source, node, message }: Omit<RecentEvent, 'at'>): string {
  const about = [topology, source, node].filter((part) => part !== undefined).join(' ')
  return `${type}  ${about === '' ? '' : `${about}: `}${message}`
}

function describeSources(name: string, { formed, guard, sources }: PlanTopologyReport, agent: AgentStatus): string[] {
  const { at: now, causes = [] } = agent
  // Missing peers already explain why it is not formed. If there are none, show the cause, which may be `minPeers`.
  const { connected, total } = countConnected(rosterOf(name, agent))
  const entries = Object.entries(sources)
  const width = Math.max('guard'.length, ...entries.map(([id]) => id.length))
  const until = guard?.limited
    ? 'as long as this many are missing'
    : `for another ${describeDuration((guard?.until ?? now) - now)}`
  return [
    `${name}  ${describeTopology(name, { formed, roster: agent, role: roleOf(agent.controller) })}`,
    ...(connected < total ? [] : causes.flatMap(({ topology, message }) => (topology === name ? `  ${message}` : []))),
    ...(guard
      ? [
          `  ${'guard'.padEnd(width)}  ${guard.absent} of ${guard.members} nodes are missing at once; mass-removal protection keeps them ${until}`,
        ]
      : []),
    ...entries.map(([id, report]) => `  ${id.padEnd(width)}  ${describeSource(report, now)}`),
  ]
}

function describeSource(report: SourceReport, now: number): string {
  const { doubted, error, reason } = report
  const notes =
    error === undefined
      ? [doubted && 'suspect response, so no node is removed', reason].filter(Boolean)
      : [error.message]
  return `${describeLookup(report, now)}${notes.length === 0 ? '' : `: ${notes.join('; ')}`}`
}

/** Lists the disconnected peers first, since they are usually why the command was run. */
function describePeers(
  peers: readonly PeerReport[],
  { now, role, groups }: { now: number; role: Role; groups: readonly GroupReport[] },
): string[] {
  const isSettled = ({ state, removal }: PeerReport) => state === 'connected' && removal === undefined
  const connected = peers.filter(isSettled)
  const rank = (peer: PeerReport) => (isInUnreachablePair(peer) ? 0 : (RANKS[peer.state] ?? 2))
  const others = peers
    .filter((peer) => !isSettled(peer) && peer.state !== 'not_chosen')
    .toSorted((one, other) => rank(one) - rank(other))
  const unchosen = peers.filter(({ state }) => state === 'not_chosen').length
  const shown = [...others.slice(0, MAX_OTHERS), ...connected.slice(0, MAX_CONNECTED)]
  const width = Math.max(0, ...shown.map(({ node }) => node.length))
  const more = unchosen === 0 ? '' : ` (partial mesh: ${unchosen} more are reached through them)`
  return [
    ...(groups.length > 0 ? describeGroups(groups) : []),
    peers.length === 0 ? `no ${role.words.peer} is known` : `${role.words.peer}s${more}`,
    ...shown.map((peer) =>
      `  ${peer.state.padEnd(9)}  ${peer.node.padEnd(width)}  ${describeRemoval(peer, now) ?? describeDialError(peer, now)}`.trimEnd(),
    ),
    ...andMore(peers.length - unchosen - shown.length),
  ]
}

/** The newest come first. */
function describeDisconnects({ peers, at: now }: AgentStatus): string[] {
  const all = peers.flatMap(({ node, lastDisconnect }) => (lastDisconnect ? { node, ...lastDisconnect } : []))
  if (all.length === 0) return []
  const shown = all.toSorted((one, other) => other.at - one.at).slice(0, MAX_DISCONNECTS)
  const width = Math.max(...shown.map(({ node }) => node.length))
  return [
    '',
    'last disconnects',
    ...shown.map((last) => `  ${last.node.padEnd(width)}  ${describeLastDisconnect(last, now)}`),
    ...andMore(all.length - shown.length),
  ]
}

function describeUnnamed({ unnamed = [] }: AgentStatus): string[] {
  if (unnamed.length === 0) return []
  return [
    'addresses without a member',
    ...unnamed.slice(0, MAX_OTHERS).map(({ host, message }) => `  ${host}  ${message}`),
    ...andMore(unnamed.length - MAX_OTHERS),
  ]
}

/** The broken groups come first. */
function describeGroups(groups: readonly GroupReport[]): string[] {
  const shown = groups
    .filter(({ formed }) => !formed)
    .concat(groups.filter(({ formed }) => formed))
    .slice(0, MAX_OTHERS)
  const width = Math.max(...shown.map(({ name }) => name.length))
  return [
    `${groups.length} groups, each a separate cluster`,
    ...shown.map((group) => `  ${group.name.padEnd(width)}  ${describeGroup(group)}`),
    ...andMore(groups.length - shown.length),
  ]
}

function andMore(hidden: number): string[] {
  return hidden > 0 ? [`  and ${hidden} more: --json lists them`] : []
}

function describeDialError({ lastError, until, silentSince }: PeerReport, now: number): string {
  if (silentSince !== undefined)
    return `no response for ${describeDuration(now - silentSince)}, although its peers are still connected to it`
  const next = until === undefined || until <= now ? '' : `next dial in ${describeDuration(until - now)}`
  if (lastError === undefined) return next
  const { at, attempt, message } = lastError
  const dials = attempt === 1 ? 'a dial' : `${attempt} dials`
  return `${dials} failed, the last ${describeDuration(now - at)} ago${next && `, ${next}`}: ${message}`
}

/** Prints each event of the running agent from now on, one per line, until Ctrl-C or until the agent stops. */
export async function events(options: CommonOptions): Promise<number> {
  const response = await requestReport('/v1/events', await locateAgent(options))
  for await (const line of linesOf(response)) {
    if (options.json) writeStdout(`${printableJson(line)}\n`)
    else printLines([describeLine(JSON.parse(line) as RecentEvent)])
  }
  return 0
}

function describeLine(event: RecentEvent): string {
  return `${new Date(event.at).toISOString()}  ${describeEvent(event)}`
}

async function* linesOf(response: IncomingMessage): AsyncGenerator<string> {
  let rest = ''
  try {
    for await (const chunk of response.setEncoding('utf8') as AsyncIterable<string>) {
      const lines = `${rest}${chunk}`.split('\n')
      rest = lines.pop() ?? ''
      yield* lines
    }
  } catch (error) {
    // An agent that stops closes its connections. That ends the stream, and is not an error.
    if ((error as NodeJS.ErrnoException).code !== 'ECONNRESET') throw error
  }
}
