import { setTimeout } from 'node:timers/promises'
import { describeError } from '../../../core/common/error.ts'
import { ASSETS } from '../../../runtime/page/assets.ts'
import { html } from '../../../runtime/page/html.ts'
import { askForToken, PAGE_HEADERS, renderPage } from '../../../runtime/page/page.ts'
import { type AgentAnswer, json } from '../respond.ts'
import type { HealthView } from '../../status/metrics.ts'
import type { MeshReport, Survey } from '../../loop/survey.ts'
import { createHistory } from './changes.ts'
import { drawMesh } from './mesh.ts'
import { renderStatus } from './status.ts'

/** Who asks for the page: a caller that may read everything, or one that needs a token, or one that no token can help. */
export type PageReader = 'admitted' | 'without-token' | 'wrong-token' | 'elsewhere'

// A member that hangs must not delay the page. The script gets the page again soon, and the report is there then.
const MESH_WAIT_MS = 1_000

// Versions are random, so the agents of one process can share it.
const history = createHistory()

/**
 * Answers a request for the status page or for one of its files. Undefined for another path. In `query`, `q` is a search, and `have` the version
 * that the script of the page has: it then gets only the changes.
 */
export async function answerPage(
  path: string,
  view: HealthView,
  reader: PageReader,
  query: URLSearchParams = new URLSearchParams(),
): Promise<AgentAnswer | undefined> {
  const asset = Object.hasOwn(ASSETS, path) ? ASSETS[path] : undefined
  if (asset !== undefined) return { status: 200, ...asset, headers: { 'X-Content-Type-Options': 'nosniff' } }
  if (path !== '/') return undefined
  if (reader === 'admitted') {
    const report = view.plan()?.leave
      ? 'This node is out of the mesh, so it cannot ask the members.'
      : await meshOf(view.survey)
    const mesh = typeof report === 'string' ? report : drawMesh(report)
    const content = renderStatus({ view, mesh, search: query.get('q') ?? '', now: view.now() })
    const page = pageAnswer(200, `${view.missing().length === 0 ? '' : '✕ '}${view.self}`, content)
    const had = query.get('have')
    if (had === null) return page
    const { version, changes } = history(page.body, had)
    return {
      ...(changes === undefined ? page : json(200, changes)),
      headers: { ...page.headers, 'Rollcall-Page': version },
    }
  }
  if (reader === 'elsewhere') {
    const advice = html`<section><h1>Only this machine may read the status</h1><p>Set <code>agent.token</code> to read it from another one.</p></section>`
    return pageAnswer(403, 'rollcall', advice)
  }
  const refusal = reader === 'wrong-token' ? 'This is not the token in agent.token.' : undefined
  return pageAnswer(401, 'rollcall', askForToken(refusal))
}

function pageAnswer(status: number, title: string, content: Parameters<typeof renderPage>[0]['content']): AgentAnswer {
  const { 'Content-Type': type, ...headers } = PAGE_HEADERS
  const challenge = status === 401 && { 'WWW-Authenticate': 'Bearer realm="rollcall"' }
  const links = { Metrics: 'metrics', Readiness: 'readyz' }
  return { status, type, headers: { ...headers, ...challenge }, body: renderPage({ title, content, links }) }
}

async function meshOf(survey: Survey): Promise<MeshReport | string> {
  const report = survey.report().catch((error: unknown) => describeError(error).message)
  const known = setTimeout(MESH_WAIT_MS, undefined, { ref: false }).then(
    () => survey.last() ?? 'The members are asked for their connections.',
  )
  return await Promise.race([report, known])
}
