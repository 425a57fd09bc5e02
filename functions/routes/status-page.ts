// The function's status page. It gets its data from the function's own API with the visitor's credentials, so it never shows more than that
// token can read.
import { describeDuration } from '../../core/schema/duration.ts'
import type { HealthDocument, MembersDocument } from '../../core/api/documents.ts'
import type { Route } from '../api/app-options.ts'
import type { Reply } from '../http/problem.ts'
import { describeCount, type Html, html } from '../../runtime/page/html.ts'
import { tokenForm, PAGE_HEADERS, renderPage } from '../../runtime/page/page.ts'
import { REFRESH_MS } from '../../runtime/page/script.ts'
import { searchField } from '../../runtime/page/search.ts'
import { describeVerdict, drawHealth } from './health-section.ts'
import { listExpired, listMembers } from './member-list.ts'

const WANTED_TOKEN = html`Enter a read-only token: the second one that <code>rollcall init</code> printed, or a new one from <code>rollcall token --verbs read</code>. The nodes' token can change the cluster, so keep it out of browsers.`
const NO_HEALTH = html`<p class="verdict wait">The health could not be read. See the function's log.</p>`

/**
 * The route /: a page with the topologies that the caller may see, and the health, sources and members of each. It asks
 * for a token if the config has one.
 */
export const statusPage: Route = async (caches, { request: { url }, authorization, get }) => {
  const { host, searchParams } = new URL(url)
  const origin = new URL('.', url).href.slice(0, -1)
  const search = searchParams.get('q') ?? ''
  const response = await get('/v1/topologies')
  const document = (await response.json()) as { topologies: { topology: string }[]; detail: string }
  if (!response.ok) {
    const isRefused = response.status === 401 || response.status === 403
    const form = isRefused && tokenForm(WANTED_TOKEN, authorization && document.detail)
    return reply(response.status, form || describeProblem('rollcall', document), `rollcall at ${host}`)
  }
  const statuses = new Set<HealthDocument['status']>()
  let objectRequests = 0

  async function describeTopology({ topology }: { topology: string }): Promise<Html> {
    const path = `/v1/topologies/${encodeURIComponent(topology)}`
    const config = caches.find((cache) => cache.topology === topology)?.config
    const registry = config?.sources.find(({ kind }) => kind === 'registry')
    // A Worker forwards both calls below to the topology's Durable Object, and each is billed like a node's renewal.
    if (registry?.options.store === 'durable-object') objectRequests += 2
    // Each may wait for the sources.
    const [members, judged] = await Promise.all([get(`${path}/members?times=true`), get(`${path}/health?strict=false`)])
    const body = (await members.json()) as MembersDocument & { code?: string; detail: string }
    const health = judged.ok ? ((await judged.json()) as HealthDocument) : undefined
    statuses.add(health?.status ?? 'unknown')
    // There is no list until a source has responded. The health then says why none has.
    if (body.code === 'no_answer_yet' && health) return describeProblem(topology, { detail: health.message })
    if (!members.ok) return describeProblem(topology, body)
    const expired = listExpired(health, search)
    // Without the health, an empty registry may as well have lost all its members.
    const isNew = registry !== undefined && body.members.length === 0 && health !== undefined && !health.expired
    const list = isNew ? describeStart(origin, `${path}/members`, authorization) : listMembers(body, health, search)
    const links = html`<p><a href="${path.slice(1)}/health">Health</a> and <a href="${path.slice(1)}/members">members</a> as JSON</p>`
    return html`<section><h2>${topology}</h2>${health ? describeVerdict(health) : NO_HEALTH}${expired}${health && drawHealth(health)}${describeSources(body)}${list}${authorization === undefined && links}</section>`
  }

  const sections = await Promise.all(document.topologies.map(describeTopology))
  const content = html`<h1>Topologies</h1>${searchField('Search by name, address, status or meta', search)}${sections}`
  const refreshMs = REFRESH_MS * Math.max(1, objectRequests)
  return reply(200, content, `${verdictOf(statuses)}: rollcall at ${host}`, refreshMs)
}

/** The worst status of the topologies, with its symbol. */
function verdictOf(statuses: ReadonlySet<HealthDocument['status']>): string {
  if (statuses.has('degraded')) return '✕ degraded'
  return statuses.has('unknown') || statuses.size === 0 ? '! unknown' : '✓ connected'
}

function reply(status: number, content: Html, title: string, refreshMs?: number): Reply {
  const links = { 'HTTP API': 'openapi.json' }
  return { status, headers: PAGE_HEADERS, body: renderPage({ title, content, links, refreshMs }) }
}

function describeProblem(title: string, { detail }: { detail: string }): Html {
  return html`<section><h2>${title}</h2><p class="bad">${detail}</p></section>`
}

/** The script corrects the origin: behind a proxy only the browser knows it. */
function describeStart(origin: string, path: string, authorization: string | undefined): Html {
  return html`<p>Register the first node:</p><pre>curl -X PUT '<span class="origin">${origin}</span>${path}/app@10.0.0.5' -d '{"id":"first"}'${authorization && ' -H "Authorization: Bearer $ROLLCALL_TOKEN"'}</pre>`
}

function describeSources({ members, sources, ageMs }: MembersDocument): Html {
  const kinds = { complete: members.length > 0 ? 'ok' : 'wait', partial: 'wait', failed: 'bad' }
  return html`<h3>Sources <span>list ${describeCount(members.length, 'member')}, ${describeDuration(ageMs)} old</span></h3><ul class="rows">${sources.map(
    ({ source, outcome, ageMs, error, reason }) =>
      html`<li><b class="${kinds[outcome]}">${source}</b> <span class="soft">${outcome}, ${describeDuration(ageMs)} ago</span>${(error ?? reason) && html`<p>${error?.message ?? reason}</p>`}</li>`,
  )}</ul>`
}
