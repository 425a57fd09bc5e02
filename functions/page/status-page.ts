// The function's status page. It gets its data from the function's own API with the visitor's credentials, so it never
// shows more than that token can read.
import { type Html, html } from '../../runtime/page/html.ts'
import { tokenForm, PAGE_HEADERS, renderPage } from '../../runtime/page/page.ts'
import { REFRESH_MS } from '../../runtime/page/script.ts'
import { searchField } from '../../runtime/page/search.ts'
import type { Route } from '../api/app-options.ts'
import { describeNonToken } from '../http/credentials.ts'
import type { Reply } from '../http/problem.ts'
import { describeWorst, listStates } from './overview.ts'
import { describeMatches, describeTopology, readTopology, stateOf, type TopologyView } from './topology-section.ts'

const WANTED_TOKEN = html`Enter a read-only token: the second one that <code>rollcall init</code> printed, or a new one from <code>rollcall token --verbs read</code>. The nodes' token can change the cluster, so keep it out of browsers.`
// A Worker forwards both requests of `readTopology` to the Durable Object, and each is billed like a node's renewal.
const OBJECT_REQUESTS = 2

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
  if (response.status === 401 || response.status === 403) {
    const form = tokenForm(WANTED_TOKEN, describeRefusal(authorization, document.detail))
    return reply(response.status, form, `rollcall at ${host}`)
  }
  if (!response.ok) {
    const content = html`<section><h2>rollcall</h2><p class="bad">${document.detail}</p></section>`
    return reply(response.status, content, `${describeWorst([])}: rollcall at ${host}`)
  }

  function registryOf({ topology }: TopologyView) {
    const config = caches.find((cache) => cache.topology === topology)?.config
    return config?.sources.find(({ kind }) => kind === 'registry')
  }

  function sectionOf(view: TopologyView): Html {
    const hasRegistry = registryOf(view) !== undefined
    return describeTopology(view, { hasRegistry, hasToken: authorization !== undefined, origin })
  }

  const views = await Promise.all(document.topologies.map(({ topology }) => readTopology(topology, get)))
  const states = views.map(stateOf)
  const isSearch = search.trim() !== ''
  const sections = isSearch ? describeMatches(views, search) : views.map(sectionOf)
  const field = searchField('Search by name, address, status or meta', search)
  const content = html`<h1>Topologies</h1>${listStates(states, isSearch)}${field}${sections}`
  const objects = views.filter((view) => registryOf(view)?.options.store === 'durable-object')
  const refreshMs = REFRESH_MS * Math.max(1, OBJECT_REQUESTS * objects.length)
  return reply(200, content, `${describeWorst(states)}: rollcall at ${host}`, refreshMs)
}

/** The API's messages would mislead here: they point to headers, and to the config, which has only a hash. */
function describeRefusal(authorization: string | undefined, detail: string): string | undefined {
  // Another scheme is a proxy's, and not something that the reader has entered.
  if (authorization === undefined || !/^Bearer\b/i.test(authorization)) return undefined
  if (describeNonToken(authorization)) return 'This is not a rollcall token. Copy it again, without quotes.'
  if (!detail.startsWith('Unknown token')) return detail
  return 'Unknown token. Enter the token itself, not its sha256 hash from the config.'
}

function reply(status: number, content: Html, title: string, refreshMs?: number): Reply {
  const links = { 'HTTP API': 'openapi.json' }
  return { status, headers: PAGE_HEADERS, body: renderPage({ title, content, links, refreshMs }) }
}
