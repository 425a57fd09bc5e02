import type { PlanTopologyReport, SourceReport } from '../../core/plan/types.ts'
import type { RecentEvent } from '../../agent/loop/events.ts'
import { isApart, type PeerReport } from '../../agent/status/peer-states.ts'
import type { GroupReport } from '../../agent/loop/dialler.ts'
import { describeGroup } from '../../agent/status/describe-group.ts'
import { describeOddNodes } from '../../agent/status/odd-nodes.ts'
import type { AgentStatus } from '../../agent/status/status.ts'
import type { MeshReport } from '../../agent/loop/survey.ts'
import { describeMesh } from './describe-mesh.ts'
import { type CommonOptions, openAsNode } from '../shared/load-config.ts'
import { describeDuration } from '../../core/schema/duration.ts'
import { printJson, printLines } from '../shared/print.ts'
import { readReport } from '../shared/running-agent.ts'

// Together with the sources, these fit on one screen. `--json` has all.
const MAX_CONNECTED = 5
const MAX_OTHERS = 15
const MAX_EVENTS = 8

/**
 * Prints the status of the running agent, or with `mesh` the connections between all members. Returns 1 if this node is not in its mesh, or
 * if a connection is missing there. For a controller it is about the mesh, because that is no node.
 */
export async function status(given: CommonOptions & { mesh?: boolean }): Promise<number> {
  const { config } = await openAsNode(given)
  const place = { config, file: given.config }
  if (given.mesh) {
    const report = await readReport<MeshReport>('/v1/mesh?fresh', place)
    if (given.json) printJson(report)
    else printLines(describeMesh(report))
    return report.missingConnections === 0 ? 0 : 1
  }
  const found = await readReport<AgentStatus>('/v1/status', place)
  if (given.json) printJson(found)
  else printLines(describeStatus(found))
  return found.missing.length === 0 ? 0 : 1
}

/** Describes the status of an agent for a person. */
export function describeStatus({
  at,
  self,
  controller,
  version,
  missing,
  paused,
  topologies,
  peers,
  groups = [],
  events,
  ...odd
}: AgentStatus): string[] {
  const ago = (then: number) => `${describeDuration(at - then)} ago`
  // The lines of a topology below say why it is not formed.
  const causes = missing.filter((sentence) => !Object.keys(topologies).some((name) => sentence.startsWith(`${name}: `)))
  const isReady = missing.length === 0
  const place = isReady ? 'in its mesh' : 'not in its mesh'
  const mesh = isReady ? 'its mesh is formed' : 'its mesh is not formed'
  return [
    `${self}  ${controller ? mesh : place}, says the agent ${version}`,
    ...causes.map((sentence) => `  ${sentence}`),
    ...(paused ? ['paused: the agent changes no connection until rollcall resume'] : []),
    '',
    ...Object.entries(topologies).flatMap(([name, report]) => describeTopology(name, report, at)),
    '',
    ...describePeers(peers, { now: at, isController: controller === true, groups }),
    ...describeOddNodes(odd).map(({ message }) => message),
    ...(events.length === 0 ? [] : ['', 'last events']),
    ...events.slice(0, MAX_EVENTS).map((event) => `  ${ago(event.at).padEnd(10)}  ${describeEvent(event)}`),
  ]
}

/** Describes an event in one line: `nodeup  b@10.0.0.2: linked`. */
export function describeEvent({ type, topology, source, node, message }: Omit<RecentEvent, 'at'>): string {
  const about = [topology, source, node].filter((part) => part !== undefined).join(' ')
  return `${type}  ${about === '' ? '' : `${about}: `}${message}`
}

function describeTopology(name: string, { formed, guard, sources }: PlanTopologyReport, now: number): string[] {
  const entries = Object.entries(sources)
  const width = Math.max('guard'.length, ...entries.map(([id]) => id.length))
  const until = guard?.limited
    ? 'for as long as there are so many'
    : `for another ${describeDuration((guard?.until ?? now) - now)}`
  return [
    `${name}  ${formed ? 'formed' : 'not formed'}`,
    ...(guard
      ? [
          `  ${'guard'.padEnd(width)}  ${guard.absent} of ${guard.members} members are omitted at once, so they are kept, ${until}`,
        ]
      : []),
    ...entries.map(([id, report]) => `  ${id.padEnd(width)}  ${describeSource(report, now)}`),
  ]
}

function describeSource(
  { outcome, at, staleSince, members, doubted, error, reason }: SourceReport,
  now: number,
): string {
  if (outcome === undefined || at === undefined) return 'has not answered yet'
  const count = `${members} ${members === 1 ? 'member' : 'members'}`
  const asked = `${describeDuration(now - at)} ago`
  if (outcome === 'failed') {
    const last =
      staleSince === undefined
        ? 'it never answered'
        : `${count} from ${describeDuration(now - staleSince)} ago still count`
    return `failed ${asked}, ${last}: ${error?.message}`
  }
  const notes = [doubted && 'doubted, so it removes no node', reason].filter(Boolean)
  return `${count}, ${outcome}, ${asked}${notes.length === 0 ? '' : `: ${notes.join('; ')}`}`
}

/** Lists the peers without a connection first: they are why somebody looks. */
function describePeers(
  peers: readonly PeerReport[],
  { now, isController, groups }: { now: number; isController: boolean; groups: readonly GroupReport[] },
): string[] {
  const connected = peers.filter(({ state }) => state === 'connected')
  const others = peers
    .filter(({ state }) => state !== 'connected' && state !== 'not_chosen')
    .toSorted((one, other) => Number(isApart(other)) - Number(isApart(one)))
  const unchosen = peers.filter(({ state }) => state === 'not_chosen').length
  const shown = [...others.slice(0, MAX_OTHERS), ...connected.slice(0, MAX_CONNECTED)]
  const width = Math.max(0, ...shown.map(({ node }) => node.length))
  const hidden = peers.length - unchosen - shown.length
  const count = `${connected.length} of ${peers.length - unchosen}`
  const more = unchosen === 0 ? '' : `; the mesh reaches ${unchosen} more over them`
  const [none, some] = isController
    ? ['no node is known', `${count} nodes are connected to each other`]
    : ['no other member is known', `${count} other members are connected${more}`]
  return [
    ...(groups.length > 0 ? describeGroups(groups) : [peers.length === 0 ? none : some]),
    ...shown.map((peer) =>
      `  ${peer.state.padEnd(9)}  ${peer.node.padEnd(width)}  ${describeError(peer, now)}`.trimEnd(),
    ),
    ...(hidden === 0 ? [] : [`  and ${hidden} more: --json lists them`]),
  ]
}

/** The broken groups come first. */
function describeGroups(groups: readonly GroupReport[]): string[] {
  const shown = groups.toSorted((one, other) => Number(one.formed) - Number(other.formed)).slice(0, MAX_OTHERS)
  const width = Math.max(...shown.map(({ name }) => name.length))
  return [
    `${groups.length} groups, each a cluster of its own`,
    ...shown.map((group) => `  ${group.name.padEnd(width)}  ${describeGroup(group)}`),
    ...(groups.length > shown.length ? [`  and ${groups.length - shown.length} more: --json lists them`] : []),
    'nodes',
  ]
}

function describeError({ lastError, until }: PeerReport, now: number): string {
  const next = until === undefined || until <= now ? '' : `next dial in ${describeDuration(until - now)}`
  if (lastError === undefined) return next
  const { at, attempt, message } = lastError
  const dials = attempt === 1 ? 'a dial' : `${attempt} dials`
  return `${dials} failed, the last ${describeDuration(now - at)} ago${next && `, ${next}`}: ${message}`
}
