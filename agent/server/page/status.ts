import { describeDuration } from '../../../core/schema/duration.ts'
import { describeCount, type Html, html } from '../../../runtime/page/html.ts'
import { searchField } from '../../../runtime/page/search.ts'
import type { SourceReport } from '../../../core/plan/types.ts'
import type { RecentEvent } from '../../loop/events.ts'
import { describeGroup } from '../../status/describe-group.ts'
import { describeOddNodes } from '../../status/odd-nodes.ts'
import type { HealthView } from '../../status/metrics.ts'
import { type PeerReport, peersOf } from '../../status/peer-states.ts'
import { isWhole } from '../../loop/survey.ts'
import { describeDrawn, type DrawnMesh, summarizeGroup } from './mesh.ts'
import { listFound, listPairs, listPeers } from './peers.ts'

// A page is for the last minutes. The log has the rest.
const MAX_EVENTS = 20
const MAX_NAMES = 3

// A controller is no node, so its page is about the mesh.
const [NODE_WORDS, MESH_WORDS] = [
  {
    peers: 'Peers of this node',
    connected: 'Peers connected',
    unready: 'This node is not ready.',
    ready: 'This node is in its mesh',
    apart: (count: number) => `This node is in its mesh, but not connected to ${describeCount(count, 'peer')}`,
  },
  {
    peers: 'Nodes',
    connected: 'Nodes in the mesh',
    unready: 'The mesh is not formed.',
    ready: 'All nodes are connected to each other',
    apart: (count: number) => `The mesh is formed, without ${describeCount(count, 'node')}`,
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
  const peers = peersOf(view.plan(), view.links())
  const words = view.isController ? MESH_WORDS : NODE_WORDS
  return html`${summarize(view, words, { mesh, peers })}
<div class="columns"><div>
${listPairs(peers, now)}
<section data-key="peers"><h2>${words.peers}</h2>${searchField('Search by name or error', search)}${search.trim() === '' ? listPeers(peers, now) : listFound(peers, { search, mesh, now })}</section>
<section data-key="mesh"><h2>Mesh</h2>${typeof mesh === 'string' ? html`<p class="soft">${mesh}</p>` : describeDrawn(mesh, { self: view.self, now })}</section>
</div><div>
<section><h2>Sources</h2>${Object.keys(view.topologies).map((topology) => describeTopology(topology, view, now))}</section>
<section><h2>Last events</h2>${listEvents(view.events.recent(), now)}</section>
</div></div>`
}

function summarize(
  view: HealthView,
  words: typeof NODE_WORDS,
  { mesh, peers }: { mesh: DrawnMesh | string; peers: readonly PeerReport[] },
): Html {
  const plan = view.plan()
  // A mesh that is not full needs no connection to every peer, and a peer that leaves needs none.
  const wanted = peers.filter(({ state }) => state !== 'not_chosen' && state !== 'leaving')
  const connected = wanted.filter(({ state }) => state === 'connected').length
  const reports = Object.values(plan?.topologies ?? {})
  const all = Object.values(view.topologies).flat().length
  const answering = reports.flatMap(({ sources }) => Object.values(sources)).filter(isAnswering).length
  const kept = reports.reduce((sum, { guard }) => sum + (guard?.absent ?? 0), 0)
  const silent =
    typeof mesh === 'string' ? undefined : mesh.groups.reduce((sum, { faults }) => sum + faults.silent.size, 0)
  const groups = plan?.groups ?? []
  return html`<section class="summary"><h1>${view.self}</h1>
${describeHealth(view, words, wanted.length - connected)}
${groups.length > 1 && html`<ul class="rows">${groups.map((group) => html`<li><b class="${group.formed ? 'ok' : 'bad'}">${group.name}</b> <span class="soft">${describeGroup(group)}</span></li>`)}</ul>`}
${typeof mesh !== 'string' && mesh.groups.filter(({ report }) => !isWhole(report)).map(summarizeGroup)}
${describeOddNodes(view.oddNodes?.()).map(({ message }) => html`<p class="wait">${message}</p>`)}
<dl>${fact(words.connected, `${connected} of ${wanted.length}`, connected < wanted.length)}
${fact('Sources that answer', `${answering} of ${all}`, answering < all)}
${fact('Nodes that do not answer', silent ?? 'unknown', (silent ?? 0) > 0)}
${fact('Unlisted nodes kept by the guard', kept, kept > 0)}</dl></section>`
}

function fact(term: string, value: string | number, isBad: boolean): Html {
  return html`<div><dt>${term}</dt><dd${isBad && html` class="bad"`}>${value}</dd></div>`
}

function describeHealth(view: HealthView, words: typeof NODE_WORDS, unconnected: number): Html {
  const causes = view.missing()
  if (causes.length > 0) {
    return html`<p class="bad">${words.unready}</p><ul class="causes">${causes.map((cause) => html`<li>${cause}</li>`)}</ul>`
  }
  const error = view.trouble()
  if (error !== undefined) return html`<p class="bad">The plan is out of date: ${error.message}</p>`
  if (view.plan()?.paused) {
    return html`<p class="wait">The agent is paused. It changes no connection until you run <code>rollcall resume</code>.</p>`
  }
  if (unconnected > 0) {
    return html`<p class="wait">${words.apart(unconnected)}.</p>`
  }
  const groups = view.plan()?.groups?.length ?? 0
  return html`<p class="ok">${groups > 1 ? `There are ${groups} groups, each a cluster of its own` : words.ready}.</p>`
}

function isAnswering({ outcome }: SourceReport): boolean {
  return outcome !== undefined && outcome !== 'failed'
}

function describeTopology(topology: string, view: HealthView, now: number): Html {
  const { formed = false, guard, sources = {} } = view.plan()?.topologies[topology] ?? {}
  const until = guard?.limited
    ? 'while there are so many'
    : `for another ${describeDuration((guard?.until ?? now) - now)}`
  return html`<h3>${topology} <span class="${formed ? 'ok' : 'wait'}">${formed ? 'formed' : 'not formed'}</span></h3>
${
  guard !== undefined &&
  html`<p class="wait">The sources omit ${guard.absent} of ${guard.members} members at once. The guard keeps them connected ${until}.</p>`
}
<ul class="rows">${view.topologies[topology]?.map((id) => describeSource(id, sources[id], now))}</ul>`
}

function describeSource(id: string, report: SourceReport | undefined, now: number): Html {
  const { outcome, at = now, staleSince, members = 0, error, reason, doubted } = report ?? {}
  const count = describeCount(members, 'member')
  const [kind, text] =
    outcome === undefined
      ? ['wait', 'has not answered yet']
      : outcome !== 'failed'
        ? [doubted ? 'wait' : 'ok', `${count}, ${describeDuration(now - at)} ago`]
        : [
            'bad',
            staleSince === undefined
              ? 'has never answered'
              : `last answer ${describeDuration(now - staleSince)} ago, ${count}`,
          ]
  return html`<li><b class="${kind}">${id}</b> <span class="soft">${text}</span>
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
