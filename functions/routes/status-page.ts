// The function's status page. It gets its data from the function's own API with the visitor's credentials, so it never shows more than that
// token can read.
import { describeDuration } from '../../core/schema/duration.ts'
import type { MembersDocument } from '../../core/api/documents.ts'
import type { ExportedRoute } from '../api/app.ts'
import { describeCount, type Html, html } from '../../runtime/page/html.ts'
import { tokenForm, PAGE_HEADERS, renderPage } from '../../runtime/page/page.ts'
import { matcherOf, searchField } from '../../runtime/page/search.ts'

// The page reloads every 5 s, so it must stay small. The search finds the other members.
const MAX_MEMBERS = 100

/** The route /: a page with the topologies that the caller may see, their sources and their members. It asks for a token if the config has one. */
export const statusPage: ExportedRoute = async (caches, { request, authorization, get }) => {
  // A custom caller may have no request. The page's script then corrects the origin.
  const url = request?.url ?? 'http://localhost/'
  const { searchParams } = new URL(url)
  const origin = new URL('.', url).href.slice(0, -1)
  const search = searchParams.get('q') ?? ''
  const response = await get('/v1/topologies')
  const document = (await response.json()) as { topologies: { topology: string }[]; detail: string }
  if (response.ok) {
    const { topologies } = document
    const sections = topologies.map(async ({ topology }) => {
      const path = `/v1/topologies/${encodeURIComponent(topology)}/members`
      const members = await get(`${path}?times=true`)
      const body = (await members.json()) as MembersDocument & { detail: string }
      if (!members.ok) return describeProblem(topology, body)
      const hasRegistry = caches.some(
        (cache) => cache.topology === topology && cache.config.sources.some(({ kind }) => kind === 'registry'),
      )
      const list =
        hasRegistry && body.members.length === 0
          ? describeStart(origin, path, authorization)
          : listMembers(body, search)
      return html`<section><h2>${topology}</h2>${describeSources(body)}${list}${authorization === undefined && html`<p><a href="${path.slice(1)}">Members as JSON</a></p>`}</section>`
    })
    return reply(
      200,
      html`<h1>Members by topology</h1>${searchField('Search by name or meta', search)}${await Promise.all(sections)}`,
    )
  }
  const needsToken = response.status === 401
  return reply(
    response.status,
    needsToken ? tokenForm(authorization && document.detail) : describeProblem('rollcall', document),
  )
}

function reply(status: number, content: Html): Awaited<ReturnType<ExportedRoute>> {
  const links = { 'HTTP API': 'openapi.json' }
  return { status, headers: PAGE_HEADERS, body: renderPage({ title: 'rollcall', content, links }) }
}

function describeProblem(title: string, { detail }: { detail: string }): Html {
  return html`<section><h2>${title}</h2><p class="bad">${detail}</p></section>`
}

/** The script corrects the origin: behind a proxy only the browser knows it. */
function describeStart(origin: string, path: string, authorization: string | undefined): Html {
  return html`<p>Register the first node:</p><pre>curl -X PUT '<span class="origin">${origin}</span>${path}/app@10.0.0.5' -d '{"id":"first"}'${authorization && ' -H "Authorization: Bearer $ROLLCALL_TOKEN"'}</pre>`
}

function describeSources({ members, sources, ageMs, stale }: MembersDocument): Html {
  return html`<p class="${stale ? 'wait' : 'ok'}">${describeCount(members.length, 'member')}, ${describeDuration(ageMs)} old</p>
<ul class="rows">${sources.map(
    ({ source, outcome, ageMs, error, reason }) =>
      html`<li><b class="${outcome === 'failed' ? 'bad' : 'ok'}">${source}</b> <span class="soft">${outcome}, ${describeDuration(ageMs)} ago</span>${(error ?? reason) && html`<p>${error?.message ?? reason}</p>`}</li>`,
  )}</ul>`
}

function listMembers({ members }: MembersDocument, search: string): Html {
  const matches = matcherOf(search)
  const pairsOf = (meta = {}) => Object.entries(meta).map((pair) => pair.join('='))
  const found = members.filter(({ node, status, meta }) => matches([node, status, ...pairsOf(meta)]))
  const rows = found
    .slice(0, MAX_MEMBERS)
    .map(
      ({ node, status, meta, since }) =>
        html`<li data-key="${node}"><b>${node}${status === 'leaving' && ' (leaving)'}</b><span>${since !== undefined && `listed for ${describeDuration(Date.now() - since)}`}</span><p>${pairsOf(meta).map((pair) => html`<code>${pair}</code> `)}</p></li>`,
    )
  const title = search ? 'Found' : 'Members'
  return html`<details data-key="${title}" open><summary>${title} <span class="count">${found.length}</span></summary>
<ul class="rows members">${rows}</ul>${found.length > MAX_MEMBERS && html`<p>and ${found.length - MAX_MEMBERS} more: search for them</p>`}</details>`
}
