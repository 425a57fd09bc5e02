import { describeDuration } from '../../../core/schema/duration.ts'
import { type Html, html } from '../../../runtime/page/html.ts'
import { searchField } from '../../../runtime/page/search.ts'
import { ownEntry } from '../../../core/plan/state.ts'
import type { SourceReport } from '../../../core/plan/types.ts'
import type { RecentEvent } from '../../loop/events.ts'
import { describeGroup } from '../../status/describe-group.ts'
import { describeUnexpectedNodes } from '../../status/unexpected-nodes.ts'
import type { HealthView } from '../../status/metrics.ts'
import { describeConnected, describeTopology } from '../../state/formation.ts'
import { isExpected, isMissing, type PeerReport } from '../../state/peers.ts'
import { describeLookup, isResponding } from '../../status/describe-source.ts'
import { type AgentStatus, statusOf } from '../../status/status.ts'
import { isFullyConnected } from '../../loop/survey.ts'
import { describeDrawn, type DrawnMesh, summarizeGroup } from './mesh.ts'
import { listFound, listPairs, listPeers, listRemovals } from './peers.ts'

// The page covers the last few minutes. The log has the rest.
const MAX_EVENTS = 20
const MAX_NAMES = 3

// A controller is not a node, so its page is about the cluster.
const [NODE_LABELS, CLUSTER_LABELS] = [
  {
    peers: 'Peers of this node',
    connected: 'Peers connected',
    unready: 'This node is not ready.',
    ready: 'This node is ready',
  },
  {
    peers: 'Nodes',
    connected: 'Nodes connected',
    unready: 'The cluster is not formed.',
    ready: 'The cluster is formed',
  },
]

/** What the status page of an agent shows. */
export interface StatusOptions {
  view: HealthView
  /** The connections between all members, or why they are not known. */
  mesh: DrawnMesh | string
  /** The words that the reader searches for, or nothing. */
  search: string
  /** The current time in ms since the Unix epoch. */
  now: number
}

/** Renders the content of an agent's status page: the node (none for a controller), its mesh, its peers, its sources and the last events. */
export function renderStatus({ view, mesh, search, now }: StatusOptions): Html {
  const status = statusOf(view)
  const { peers } = status
  const labels = view.isController ? CLUSTER_LABELS : NODE_LABELS
  return html`${summarize(view, labels, { mesh, status })}
<div class="columns"><div>
${listPairs(peers, now)}${listRemovals(peers, now)}
<section data-key="peers"><h2>${labels.peers}</h2>${searchField('Search by name or error', search)}${search.trim() === '' ? listPeers(peers, now) : listFound(peers, { search, mesh, now })}</section>
<section data-key="mesh"><h2>Mesh</h2>${typeof mesh === 'string' ? html`<p class="soft">${mesh}</p>` : describeDrawn(mesh, { self: view.self, now })}</section>
</div><div>
<section><h2>Sources</h2>${Object.keys(view.topologies).map((topology) => listSources(topology, view, { peers, now }))}</section>
<section><h2>Recent events</h2>${listEvents(view.events.recent(), now)}</section>
</div></div>`
}

function summarize(
  view: HealthView,
  labels: typeof NODE_LABELS,
  { mesh, status }: { mesh: DrawnMesh | string; status: AgentStatus },
): Html {
  const plan = view.plan()
  const wanted = status.peers.filter(isExpected)
  const connected = wanted.filter(({ state }) => state === 'connected').length
  const reports = Object.values(plan?.topologies ?? {})
  const all = Object.values(view.topologies).flat().length
  const responding = reports.flatMap(({ sources }) => Object.values(sources)).filter(isResponding).length
  const kept = reports.reduce((sum, { guard }) => sum + (guard?.absent ?? 0), 0)
  const silent =
    typeof mesh === 'string' ? undefined : mesh.groups.reduce((sum, { faults }) => sum + faults.silent.size, 0)
  const groups = plan?.groups ?? []
  return html`<section class="summary"><h1>${view.self}</h1>
${describeHealth(view, labels, status.peers)}
${groups.length > 1 && html`<ul class="rows">${groups.map((group) => html`<li><b class="${group.formed ? 'ok' : 'bad'}">${group.name}</b> <span class="soft">${describeGroup(group)}</span></li>`)}</ul>`}
${typeof mesh !== 'string' && mesh.groups.filter(({ report }) => !isFullyConnected(report)).map(summarizeGroup)}
${describeUnexpectedNodes(status).map(({ message }) => html`<p class="wait">${message}</p>`)}
<dl>${view.isUp() ? fact(labels.connected, `${connected} of ${wanted.length}`, connected < wanted.length) : fact(labels.connected, 'unknown', true)}
${fact('Sources responding', `${responding} of ${all}`, responding < all)}
${fact('Nodes not responding', silent ?? 'unknown', (silent ?? 0) > 0)}
${fact('Kept by mass-removal protection', kept, kept > 0)}</dl></section>`
}

function fact(term: string, value: string | number, isBad: boolean): Html {
  return html`<div><dt>${term}</dt><dd${isBad && html` class="bad"`}>${value}</dd></div>`
}

function describeHealth(view: HealthView, labels: typeof NODE_LABELS, peers: readonly PeerReport[]): Html {
  const causes = view.missing()
  if (causes.length > 0) {
    return html`<p class="bad">${labels.unready}</p><ul class="causes">${causes.map((cause) => html`<li>${cause}</li>`)}</ul>`
  }
  const error = view.lastError()
  if (error !== undefined) return html`<p class="bad">The plan is out of date: ${error.message}</p>`
  if (view.plan()?.paused) {
    return html`<p class="wait">The agent is paused. It will not connect or disconnect nodes until you run <code>rollcall resume</code>.</p>`
  }
  const groups = view.plan()?.groups?.length ?? 0
  const state = groups > 1 ? `There are ${groups} groups, each a cluster of its own` : labels.ready
  return html`<p class="${peers.some(isMissing) ? 'wait' : 'ok'}">${state}: ${describeConnected(peers, view.isController === true)}.</p>`
}

function listSources(
  topology: string,
  view: HealthView,
  { peers, now }: { peers: readonly PeerReport[]; now: number },
): Html {
  const { formed = false, guard, sources = {} } = view.plan()?.topologies[topology] ?? {}
  const formation = describeTopology(topology, { formed, peers, isController: view.isController === true })
  const until = guard?.limited
    ? 'while that many are missing'
    : `for another ${describeDuration((guard?.until ?? now) - now)}`
  return html`<h3>${topology}</h3><p class="${formed && view.isUp() ? 'ok' : 'wait'}">${!view.isUp() && 'last known: '}${formation}</p>
${
  guard !== undefined &&
  html`<p class="wait">${guard.absent} of ${guard.members} members are missing from the sources at once. Mass-removal protection keeps them connected ${until}.</p>`
}
<ul class="rows">${view.topologies[topology]?.map((id) => describeSource(id, ownEntry(sources, id) ?? { members: 0 }, now))}</ul>`
}

function describeSource(id: string, report: SourceReport, now: number): Html {
  const { error, reason, doubted } = report
  const kind = error === undefined ? (isResponding(report) && !doubted ? 'ok' : 'wait') : 'bad'
  return html`<li><b class="${kind}">${id}</b> <span class="soft">${describeLookup(report, now)}</span>
${error !== undefined && html`<p>${error.message}</p>`}
${error === undefined && reason !== undefined && html`<p>${reason}</p>`}
${doubted && html`<p>This response is suspect, so it removes no node.</p>`}</li>`
}

function listEvents(events: readonly RecentEvent[], now: number): Html {
  const groups: { first: RecentEvent; nodes: string[] }[] = []
  for (const event of events) {
    const last = groups.at(-1)
    const isSame = last?.first.type === event.type && last.first.message === event.message
    if (isSame && event.node !== undefined) last.nodes.push(event.node)
    else groups.push({ first: event, nodes: event.node === undefined ? [] : [event.node] })
  }
  if (groups.length === 0) return html`<p class="soft">No events yet.</p>`
  return html`<ol class="rows">${groups.slice(0, MAX_EVENTS).map(({ first, nodes }, index) => {
    // The oldest events are forgotten, so the last group may lack some.
    const rest = index === groups.length - 1 ? 'others' : `${nodes.length - MAX_NAMES} more`
    const more = nodes.length > MAX_NAMES ? ` and ${rest}` : ''
    return html`<li><time datetime="${new Date(first.at).toISOString()}">${describeDuration(now - first.at)} ago</time>
<p>${nodes.length > 0 && html`<b>${nodes.slice(0, MAX_NAMES).join(', ')}${more}</b> `}${first.message}</p></li>`
  })}</ol>`
}
