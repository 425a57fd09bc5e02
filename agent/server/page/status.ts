import { describeDuration } from '../../../core/schema/duration.ts'
import { type Html, html } from '../../../runtime/page/html.ts'
import { searchField } from '../../../runtime/page/search.ts'
import { ownEntry } from '../../../core/plan/state.ts'
import type { SourceReport } from '../../../core/plan/types.ts'
import type { RecentEvent } from '../../run/events.ts'
import { describeGroup, describeUnexpectedNodes, mentions } from '../../status/sentences.ts'
import { describeConnected, describeTopology } from '../../state/formation.ts'
import { countConnected } from '../../state/peers.ts'
import { roleOf } from '../../state/role.ts'
import { describeLookup, isResponding } from '../../status/describe-source.ts'
import type { AgentStatus } from '../../status/status.ts'
import { isFullyConnected } from '../../run/survey.ts'
import { describeDrawn, type DrawnMesh } from './mesh.ts'
import { listFound, listPairs, listPeers, listRemovals, listUnnamed } from './peers.ts'

// The page covers the last few minutes. The log has the rest.
const MAX_EVENTS = 20
const MAX_NAMES = 3

// A controller is not a node, so its page is about the cluster.
const LABELS = {
  node: { peers: 'Peers of this node', connected: 'Peers connected' },
  cluster: { peers: 'Nodes', connected: 'Nodes connected' },
}

const PAUSED = html`<p class="wait">The agent is paused. It will not connect or disconnect nodes until you run <code>rollcall resume</code>.</p>`
const LAST_KNOWN = html`<p class="wait">Out of date: these are the last known connections.</p>`

/** What the status page of an agent shows besides its status. */
interface StatusOptions {
  /** The ids of the sources of each configured topology. */
  sources: Readonly<Record<string, readonly string[]>>
  /** The connections between all members, or why they are not known. */
  mesh: DrawnMesh | string
  /** The words that the reader searches for, or nothing. */
  search: string
}

/** Renders the content of an agent's status page: the node (none for a controller), its mesh, its peers, its sources and the last events. */
export function renderStatus(status: AgentStatus, options: StatusOptions): Html {
  const { self, peers, events, at: now } = status
  const { sources, mesh, search } = options
  const labels = LABELS[roleOf(status.controller).kind]
  const isOutOfDate = !isUpToDate(status)
  return html`${summarize(status, options)}
<div class="columns"><div${isOutOfDate && html` class="out-of-date"`}>
${listPairs(peers, now)}${listUnnamed(status.unnamed)}${listRemovals(peers, now)}
<section data-key="peers"><h2>${labels.peers}</h2>${isOutOfDate && LAST_KNOWN}${searchField('Search by name, address or error', search)}${search.trim() === '' ? listPeers(peers, now) : listFound(peers, { search, mesh, now })}</section>
<section data-key="mesh"><h2>Mesh</h2>${typeof mesh === 'string' ? html`<p class="soft">${mesh}</p>` : describeDrawn(mesh, { self, now })}</section>
</div><div>
<section><h2>Sources</h2>${Object.entries(sources).map(([topology, ids]) => listSources(topology, ids, status))}</section>
<section><h2>Recent events</h2>${listEvents(events, now)}</section>
</div></div>`
}

/** The header states one verdict. The sections below have the details. */
function summarize(status: AgentStatus, { sources: configured, mesh }: StatusOptions): Html {
  const { self, groups = [] } = status
  const reports = Object.values(status.topologies)
  const all = Object.values(configured).flat().length
  const responding = reports.flatMap(({ sources }) => Object.values(sources)).filter(isResponding).length
  const kept = reports.reduce((sum, { guard }) => sum + (guard?.absent ?? 0), 0)
  return html`<section class="summary"><h1>${self}</h1>
${describeHealth(status, mesh)}
${groups.length > 0 && html`<ul class="rows">${groups.map((group) => html`<li><b class="${group.formed && isUpToDate(status) ? 'ok' : 'bad'}">${group.name}</b> <span class="soft">${describeGroup(group)}</span></li>`)}</ul>`}
${describeUnexpectedNodes(status).map(({ message }) => html`<p class="wait">${message}</p>`)}
<dl>${countFact(status)}
${fact('Sources responding', `${responding} of ${all}`, responding < all)}
${fact('Kept by mass-removal protection', kept, kept > 0)}</dl></section>`
}

/** The number of connections, unless the verdict has it. */
function countFact(status: AgentStatus): Html | false {
  const term = LABELS[roleOf(status.controller).kind].connected
  if (!isUpToDate(status)) return fact(term, 'unknown', true)
  const { connected, total } = countConnected(status)
  return status.missing.length === 0 && status.health.status !== 'true' && fact(term, `${connected} of ${total}`, false)
}

/** Whether the agent knows its own connections. It does when only the other side of a partition is unknown. */
function isUpToDate({ health }: AgentStatus): boolean {
  return health.status !== 'unknown' || health.code === 'not_connected'
}

function fact(term: string, value: string | number, isBad: boolean): Html {
  return html`<div><dt>${term}</dt><dd${isBad && html` class="bad"`}>${value}</dd></div>`
}

/** The headline of the page. */
function describeHealth(status: AgentStatus, mesh: StatusOptions['mesh']): Html {
  const { health, missing, paused, groups = [] } = status
  const role = roleOf(status.controller)
  if (missing.length > 0) {
    return html`<p class="bad">${role.words.notReady}.</p><ul class="causes">${missing.map((cause) => html`<li>${cause}</li>`)}</ul>`
  }
  if (health.status !== 'true') return html`<p class="bad">${health.message}</p>${paused && PAUSED}`
  const state = groups.length > 0 ? `There are ${groups.length} groups, each a cluster of its own` : role.words.ready
  const summary = `${state}: ${describeConnected(status, role)}`
  const kind = kindOfHeadline(status, mesh)
  return html`<p class="${kind}">${summary}${kind === 'bad' && ', but the mesh has a fault'}.</p>${paused && PAUSED}`
}

/** The style of the page's headline, whose symbol the title has too. */
export function kindOfHeadline(status: AgentStatus, mesh: StatusOptions['mesh']): 'ok' | 'wait' | 'bad' {
  if (status.missing.length > 0 || status.health.status !== 'true') return 'bad'
  const { connected, total } = countConnected(status)
  if (connected < total) return 'wait'
  // Only the survey sees the connections between other nodes.
  const hasOtherFault =
    typeof mesh !== 'string' && mesh.groups.some(({ report }) => !isFullyConnected(report) && report.nodes.length > 0)
  if (hasOtherFault) return 'bad'
  return status.paused ? 'wait' : 'ok'
}

function listSources(topology: string, ids: readonly string[], status: AgentStatus): Html {
  const { at: now } = status
  const { formed = false, guard, sources = {} } = ownEntry(status.topologies, topology) ?? {}
  const formation = describeTopology(topology, { formed, roster: status, role: roleOf(status.controller) })
  const isKnown = isUpToDate(status)
  const isInHeader = isKnown && Object.keys(status.topologies).length === 1
  const until = guard?.limited
    ? 'while that many are missing'
    : `for another ${describeDuration((guard?.until ?? now) - now)}`
  return html`<h3>${topology}</h3>${!isInHeader && html`<p class="${formed && isKnown ? 'ok' : 'wait'}">${!isKnown && 'last known: '}${formation}</p>`}
${
  guard !== undefined &&
  html`<p class="wait">${guard.absent} of ${guard.members} members are missing from the sources at once. Mass-removal protection keeps them connected ${until}.</p>`
}
<ul class="rows">${ids.map((id) => describeSource(id, ownEntry(sources, id) ?? { members: 0 }, now))}</ul>`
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
<p>${nodes.some((node) => !mentions(first.message, node)) && html`<b>${nodes.slice(0, MAX_NAMES).join(', ')}${more}</b> `}${first.message}</p></li>`
  })}</ol>`
}
