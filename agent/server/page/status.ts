import { describeDuration } from '../../../core/schema/duration.ts'
import { type Html, html } from '../../../runtime/page/html.ts'
import { searchField } from '../../../runtime/page/search.ts'
import { ownEntry } from '../../../core/plan/state.ts'
import type { SourceReport } from '../../../core/plan/types.ts'
import type { RecentEvent } from '../../loop/events.ts'
import { describeGroup } from '../../status/describe-group.ts'
import { describeUnexpectedNodes } from '../../status/unexpected-nodes.ts'
import type { HealthView } from '../../status/metrics.ts'
import { describeConnected, describeTopology } from '../../loop/formation.ts'
import { isExpected, isMissing, type PeerReport } from '../../loop/peer-states.ts'
import { describeLookup, isAnswering } from '../../status/describe-source.ts'
import { type AgentStatus, statusOf } from '../../status/status.ts'
import { isWhole } from '../../loop/survey.ts'
import { describeDrawn, type DrawnMesh, summarizeGroup } from './mesh.ts'
import { listFound, listPairs, listPeers, listRemovals } from './peers.ts'

// A page is for the last minutes. The log has the rest.
const MAX_EVENTS = 20
const MAX_NAMES = 3

// A controller is no node, so its page is about the mesh.
const [NODE_WORDS, MESH_WORDS] = [
  {
    peers: 'Peers of this node',
    connected: 'Peers connected',
    unready: 'This node is not ready.',
    ready: 'This node is ready',
  },
  {
    peers: 'Nodes',
    connected: 'Nodes in the mesh',
    unready: 'The mesh is not formed.',
    ready: 'The mesh is formed',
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
  const words = view.isController ? MESH_WORDS : NODE_WORDS
  return html`${summarize(view, words, { mesh, status })}
<div class="columns"><div>
${listPairs(peers, now)}${listRemovals(peers, now)}
<section data-key="peers"><h2>${words.peers}</h2>${searchField('Search by name or error', search)}${search.trim() === '' ? listPeers(peers, now) : listFound(peers, { search, mesh, now })}</section>
<section data-key="mesh"><h2>Mesh</h2>${typeof mesh === 'string' ? html`<p class="soft">${mesh}</p>` : describeDrawn(mesh, { self: view.self, now })}</section>
</div><div>
<section><h2>Sources</h2>${Object.keys(view.topologies).map((topology) => listSources(topology, view, { peers, now }))}</section>
<section><h2>Last events</h2>${listEvents(view.events.recent(), now)}</section>
</div></div>`
}

function summarize(
  view: HealthView,
  words: typeof NODE_WORDS,
  { mesh, status }: { mesh: DrawnMesh | string; status: AgentStatus },
): Html {
  const plan = view.plan()
  const wanted = status.peers.filter(isExpected)
  const connected = wanted.filter(({ state }) => state === 'connected').length
  const reports = Object.values(plan?.topologies ?? {})
  const all = Object.values(view.topologies).flat().length
  const answering = reports.flatMap(({ sources }) => Object.values(sources)).filter(isAnswering).length
  const kept = reports.reduce((sum, { guard }) => sum + (guard?.absent ?? 0), 0)
  const silent =
    typeof mesh === 'string' ? undefined : mesh.groups.reduce((sum, { faults }) => sum + faults.silent.size, 0)
  const groups = plan?.groups ?? []
  return html`<section class="summary"><h1>${view.self}</h1>
${describeHealth(view, words, status.peers)}
${groups.length > 1 && html`<ul class="rows">${groups.map((group) => html`<li><b class="${group.formed ? 'ok' : 'bad'}">${group.name}</b> <span class="soft">${describeGroup(group)}</span></li>`)}</ul>`}
${typeof mesh !== 'string' && mesh.groups.filter(({ report }) => !isWhole(report)).map(summarizeGroup)}
${describeUnexpectedNodes(status).map(({ message }) => html`<p class="wait">${message}</p>`)}
<dl>${view.isUp() ? fact(words.connected, `${connected} of ${wanted.length}`, connected < wanted.length) : fact(words.connected, 'unknown', true)}
${fact('Sources that answer', `${answering} of ${all}`, answering < all)}
${fact('Nodes that do not answer', silent ?? 'unknown', (silent ?? 0) > 0)}
${fact('Unlisted nodes kept by the guard', kept, kept > 0)}</dl></section>`
}

function fact(term: string, value: string | number, isBad: boolean): Html {
  return html`<div><dt>${term}</dt><dd${isBad && html` class="bad"`}>${value}</dd></div>`
}

function describeHealth(view: HealthView, words: typeof NODE_WORDS, peers: readonly PeerReport[]): Html {
  const causes = view.missing()
  if (causes.length > 0) {
    return html`<p class="bad">${words.unready}</p><ul class="causes">${causes.map((cause) => html`<li>${cause}</li>`)}</ul>`
  }
  const error = view.trouble()
  if (error !== undefined) return html`<p class="bad">The plan is out of date: ${error.message}</p>`
  if (view.plan()?.paused) {
    return html`<p class="wait">The agent is paused. It changes no connection until you run <code>rollcall resume</code>.</p>`
  }
  const groups = view.plan()?.groups?.length ?? 0
  const state = groups > 1 ? `There are ${groups} groups, each a cluster of its own` : words.ready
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
    ? 'while there are so many'
    : `for another ${describeDuration((guard?.until ?? now) - now)}`
  return html`<h3>${topology}</h3><p class="${formed && view.isUp() ? 'ok' : 'wait'}">${!view.isUp() && 'last known: '}${formation}</p>
${
  guard !== undefined &&
  html`<p class="wait">The sources omit ${guard.absent} of ${guard.members} members at once. The guard keeps them connected ${until}.</p>`
}
<ul class="rows">${view.topologies[topology]?.map((id) => describeSource(id, ownEntry(sources, id) ?? { members: 0 }, now))}</ul>`
}

function describeSource(id: string, report: SourceReport, now: number): Html {
  const { error, reason, doubted } = report
  const kind = error === undefined ? (isAnswering(report) && !doubted ? 'ok' : 'wait') : 'bad'
  return html`<li><b class="${kind}">${id}</b> <span class="soft">${describeLookup(report, now)}</span>
${error !== undefined && html`<p>${error.message}</p>`}
${error === undefined && reason !== undefined && html`<p>${reason}</p>`}
${doubted && html`<p>This answer is doubted. No node is removed because of it.</p>`}</li>`
}

function listEvents(events: readonly RecentEvent[], now: number): Html {
  const groups: { first: RecentEvent; nodes: string[] }[] = []
  for (const event of events) {
    const last = groups.at(-1)
    const isSame = last?.first.type === event.type && last.first.message === event.message
    if (isSame && event.node !== undefined) last.nodes.push(event.node)
    else groups.push({ first: event, nodes: event.node === undefined ? [] : [event.node] })
  }
  if (groups.length === 0) return html`<p class="soft">Nothing has happened yet.</p>`
  return html`<ol class="rows">${groups.slice(0, MAX_EVENTS).map(({ first, nodes }, index) => {
    // The oldest events are forgotten, so the last group may lack some.
    const rest = index === groups.length - 1 ? 'others' : `${nodes.length - MAX_NAMES} more`
    const more = nodes.length > MAX_NAMES ? ` and ${rest}` : ''
    return html`<li><time datetime="${new Date(first.at).toISOString()}">${describeDuration(now - first.at)} ago</time>
<p>${nodes.length > 0 && html`<b>${nodes.slice(0, MAX_NAMES).join(', ')}${more}</b> `}${first.message}</p></li>`
  })}</ol>`
}
