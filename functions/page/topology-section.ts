// One topology on the function's status page: what the API says about it, and its section.
import type { MembersDocument } from '../../core/protocol/documents.ts'
import type { HealthDocument } from '../../core/protocol/verdict-documents.ts'
import { describeDuration } from '../../core/schema/duration.ts'
import { describeCount, type Html, html } from '../../runtime/page/html.ts'
import type { RouteCaller } from '../api/app-options.ts'
import { describeVerdict, drawHealth } from './health-section.ts'
import { listExpired, listMembers } from './member-list.ts'
import { sectionIdOf, type TopologyState } from './overview.ts'

/** What the API says about a topology. */
export interface TopologyView {
  readonly topology: string
  /** Undefined if it could not be read. */
  readonly health: HealthDocument | undefined
  /** The members, or why they could not be read. */
  readonly list: MembersDocument | string
}

/** What a section needs besides the topology. */
interface SectionOptions {
  readonly hasRegistry: boolean
  readonly hasToken: boolean
  /** The function's URL, without a final slash. */
  readonly origin: string
}

const NO_HEALTH = html`<p class="verdict wait">The health could not be read. See the function's log.</p>`

/** Requests the members and the health of a topology. */
export async function readTopology(topology: string, get: RouteCaller['get']): Promise<TopologyView> {
  const path = pathOf(topology)
  // Each may wait for the sources.
  const [members, judged] = await Promise.all([get(`${path}/members?times=true`), get(`${path}/health?strict=false`)])
  const health = judged.ok ? ((await judged.json()) as HealthDocument) : undefined
  if (members.ok) return { topology, health, list: (await members.json()) as MembersDocument }
  const { code, detail } = (await members.json()) as { code: string; detail: string }
  // There is no list until a source has responded. The health then says why none has.
  return { topology, health, list: code === 'no_answer_yet' && health ? health.message : detail }
}

/** The state of a topology. It is never `connected` while its section shows an error in place of the members. */
export function stateOf({ topology, health, list }: TopologyView): TopologyState {
  const members = typeof list === 'string' ? undefined : list.members.length
  const status = health?.status ?? 'unknown'
  const isUnconfirmed = status === 'connected' && members === undefined
  return { topology, status: isUnconfirmed ? 'unknown' : status, members, lost: health?.lost?.length ?? 0 }
}

/** The whole section of a topology: its verdict, lost nodes, mesh, sources and members. */
export function describeTopology({ topology, health, list }: TopologyView, options: SectionOptions): Html {
  if (typeof list === 'string') return section(topology, html`<p class="bad">${list}</p>`)
  const expired = listExpired(health, '')
  // Without the health, an empty registry may as well have lost all its members.
  const isNew = options.hasRegistry && list.members.length === 0 && health !== undefined && expired === undefined
  const parts = [
    health ? describeVerdict(health) : NO_HEALTH,
    expired,
    health && drawHealth(health),
    describeSources(list),
    isNew ? describeStart(topology, options) : listMembers(list, health, ''),
    // A link cannot send the token.
    !options.hasToken && linkDocuments(topology),
  ]
  return section(topology, html`${parts}`)
}

/** Only the nodes that match `search`, so that the first one is right below the search field. */
export function describeMatches(views: readonly TopologyView[], search: string): Html {
  const found = views.flatMap(({ topology, health, list }) => {
    const expired = listExpired(health, search)
    const members = typeof list === 'string' ? undefined : listMembers(list, health, search)
    return expired || members ? section(topology, html`${expired}${members}`) : []
  })
  const unread = views.filter(({ list }) => typeof list === 'string').map(({ topology }) => topology)
  const gap = unread.length > 0 && html`<p class="wait">Could not search the members of ${unread.join(', ')}.</p>`
  return html`${gap}${found.length > 0 ? found : html`<p role="status">No node matches the search.</p>`}`
}

function pathOf(topology: string): string {
  return `/v1/topologies/${encodeURIComponent(topology)}`
}

function section(topology: string, content: Html): Html {
  return html`<section id="${sectionIdOf(topology)}"><h2>${topology}</h2>${content}</section>`
}

function linkDocuments(topology: string): Html {
  const path = pathOf(topology).slice(1)
  return html`<p><a href="${path}/health?strict=false">Health</a> and <a href="${path}/members">members</a> as JSON</p>`
}

/** The script corrects the origin: behind a proxy only the browser knows it. */
function describeStart(topology: string, { origin, hasToken }: SectionOptions): Html {
  const url = html`<span class="origin">${origin}</span>${pathOf(topology)}/members/app@10.0.0.5`
  const header = hasToken && ' -H "Authorization: Bearer $ROLLCALL_TOKEN"'
  const register = html`<p>Register the first node:</p><pre>curl -X PUT '${url}' -d '{"id":"first"}'${header}</pre>`
  const leave = html`<pre>curl -X DELETE '${url}?id=first'${header}</pre>`
  return html`${register}<p>Unless it renews its lease or leaves, it then counts as lost. To let it leave:</p>${leave}`
}

function describeSources({ members, sources, ageMs }: MembersDocument): Html {
  const kinds = { complete: members.length > 0 ? 'ok' : 'wait', partial: 'wait', failed: 'bad' }
  return html`<h3>Sources <span>list ${describeCount(members.length, 'member')}, ${describeDuration(ageMs)} old</span></h3><ul class="rows">${sources.map(
    ({ source, outcome, ageMs, error, reason }) =>
      html`<li><b class="${kinds[outcome]}">${source}</b> <span class="soft">${outcome}, ${describeDuration(ageMs)} ago</span>${(error ?? reason) && html`<p>${error?.message ?? reason}</p>`}</li>`,
  )}</ul>`
}
