// The status page of an agent. It is rendered on the server (status.ts) from the document of /v1/status. Its script only polls for the changes
// (changes.ts). The frame, the script and the styles are shared with the discovery function, in runtime/page.
import { setTimeout } from 'node:timers/promises'
import { describeError } from '../../../core/common/error.ts'
import { ASSETS } from '../../../runtime/page/assets.ts'
import { type Html, html, SYMBOLS } from '../../../runtime/page/html.ts'
import { tokenForm, PAGE_HEADERS, renderPage } from '../../../runtime/page/page.ts'
import { type AgentResponse, json } from '../respond.ts'
import type { StatusView } from '../../status/view.ts'
import type { MeshReport, Survey } from '../../run/survey.ts'
import { sourceIdsOf } from '../../status/describe-source.ts'
import { statusOf } from '../../status/status.ts'
import { createHistory } from './changes.ts'
import { drawMesh } from './mesh.ts'
import { kindOfHeadline, renderStatus } from './status.ts'

/** Who requests the page. `admitted` may read it. `elsewhere` is a remote caller of an agent that has no `agent.token`. */
type PageReader = 'admitted' | 'without-token' | 'wrong-token' | 'elsewhere'

// A member that hangs must not delay the page. The script gets the page again soon, and the report is there then.
const MESH_WAIT_MS = 1_000
// Nobody bills the requests to an agent, so its page refreshes more often than a discovery function's.
const REFRESH_MS = 5_000

// Versions are random, so the agents of one process can share it.
const history = createHistory()

/**
 * Handles a request for the status page or for one of its files. Undefined for another path. In `query`, `q` is a search, and `have` the version
 * that the script of the page has: it then gets only the changes.
 */
export async function servePage(
  path: string,
  view: StatusView,
  reader: PageReader,
  query: URLSearchParams = new URLSearchParams(),
): Promise<AgentResponse | undefined> {
  const asset = Object.hasOwn(ASSETS, path) ? ASSETS[path] : undefined
  if (asset !== undefined) return { status: 200, ...asset, headers: { 'X-Content-Type-Options': 'nosniff' } }
  if (path !== '/') return undefined
  if (reader === 'admitted') {
    const report = await meshOf(view.survey)
    const mesh = typeof report === 'string' ? report : drawMesh(report)
    const snapshot = view.snapshot()
    const status = statusOf(snapshot, view.events.recent())
    const content = renderStatus(status, {
      sources: sourceIdsOf(snapshot.topologies),
      mesh,
      search: query.get('q') ?? '',
    })
    const page = pageResponse(200, `${SYMBOLS[kindOfHeadline(status, mesh)]} ${status.self}`, content)
    const base = query.get('have')
    if (base === null) return page
    const { version, changes } = history(page.body, base)
    return {
      ...(changes === undefined ? page : json(200, changes)),
      headers: { ...page.headers, 'Rollcall-Page': version },
    }
  }
  if (reader === 'elsewhere') {
    const advice = html`<section><h1>This page is available only on the agent's machine</h1><p>Set <code>agent.token</code> to read it from another machine.</p></section>`
    return pageResponse(403, 'rollcall', advice)
  }
  const refusal = reader === 'wrong-token' ? 'This token does not match agent.token.' : undefined
  return pageResponse(401, 'rollcall', tokenForm(html`Enter this agent's <code>agent.token</code>.`, refusal))
}

function pageResponse(status: number, title: string, content: Html): AgentResponse {
  const { 'Content-Type': type, ...headers } = PAGE_HEADERS
  const challenge = status === 401 && { 'WWW-Authenticate': 'Bearer realm="rollcall"' }
  const links = { Metrics: 'metrics', Readiness: 'readyz' }
  const body = renderPage({ title, content, links, refreshMs: REFRESH_MS })
  return { status, type, headers: { ...headers, ...challenge }, body }
}

async function meshOf(survey: Survey): Promise<MeshReport | string> {
  const report = survey.report().catch((error: unknown) => describeError(error).message)
  const known = setTimeout(MESH_WAIT_MS, undefined, { ref: false }).then(
    () => survey.last() ?? 'Asking the members for their connections.',
  )
  return await Promise.race([report, known])
}
