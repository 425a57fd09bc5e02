// The routes that read a topology: its members, one member, and its health.
import { withExpectedMembers } from '../../core/health/health.ts'
import { type Member, memberNamed } from '../../core/model/member.ts'
import { type Compress, matchesEtag } from '../cache/snapshot.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'
import { type HealthMonitor, untilCurrent } from '../health/monitor.ts'
import { memberLine, PLAIN } from '../http/plain-text.ts'
import { problem, type Reply } from '../http/problem.ts'
import {
  agesOf,
  type Authorized,
  type CurrentMembers,
  nodeParam,
  ok,
  type RequestContext,
  REVALIDATED,
  UNCACHED,
} from './context.ts'
import { NOT_CONNECTED_STATUS, parseHealthQuery } from './health-query.ts'
import { parseMemberFilter } from './member-filter.ts'
import { wantsText } from './middleware.ts'
import type { RegistryApp } from './registry-app.ts'

/** The parts of the app that these routes use. */
interface ReadParts {
  readonly now: () => number
  readonly compress: Compress | undefined
  readonly registration: RegistryApp
  readonly health: HealthMonitor
  /** Queries the sources that are due. */
  readonly refreshed: (c: RequestContext, cache: TopologyCache) => Promise<void> | undefined
}

// RFC 9110, section 12.5.3: q=0 refuses it.
const TAKES_GZIP = /\bgzip\b(?!\s*;\s*q=0(\.0*)?\s*(,|$))/i

/** Creates the handlers of these routes, and the views of the members that other routes share. */
export function createReadRoutes({ now, compress, registration, health, refreshed }: ReadParts) {
  async function listMembers(c: RequestContext, { cache }: Authorized): Promise<Reply> {
    await refreshed(c, cache)
    const waitHeaders = await registration.waitForChange(c, cache)
    const { snapshot: whole, time, headers } = current(cache)
    const isWanted = c.req.url.includes('?') ? parseMemberFilter(c.req.queries()) : undefined
    const all = { ...headers, ...waitHeaders }
    if (matchesEtag(whole.etag, c.req.header('if-none-match'))) return { status: 304, headers: all, body: null }
    const snapshot = isWanted ? whole.only(whole.members.filter(isWanted).map((each) => dated(each, cache))) : whole
    if (wantsText(c)) return ok(snapshot.lines(), { ...all, ...PLAIN })
    if (compress === undefined || !TAKES_GZIP.test(c.req.header('accept-encoding') ?? '')) {
      return ok(snapshot.body(time), all)
    }
    const body = snapshot.pack(time, compress)
    return { status: 200, headers: typeof body === 'string' ? all : { ...all, 'Content-Encoding': 'gzip' }, body }
  }

  async function showMember(c: RequestContext, { cache }: Authorized): Promise<Reply> {
    const node = nodeParam(c)
    await refreshed(c, cache)
    const { snapshot, time } = current(cache)
    const member = memberNamed(snapshot.members, node)
    if (member === undefined) throw problem('not_listed', 'This node is not listed by any source of the topology.')
    const headers = { ...UNCACHED, ...agesOf(snapshot, time) }
    if (wantsText(c)) return ok(memberLine(member), { ...headers, ...PLAIN })
    return ok(JSON.stringify(dated(member, cache)), headers)
  }

  async function showHealth(c: RequestContext, { cache }: Authorized): Promise<Reply> {
    const { isStrict, members, group } = parseHealthQuery(c.req.query(), cache.config.groupBy !== undefined)
    // `refreshed` starts the queries, so that they outlive the request on a Worker.
    await Promise.all([refreshed(c, cache), isStrict ? untilCurrent(cache, now()) : undefined])
    const verdict = group === undefined ? health.of(cache) : health.ofGroup(cache, group)
    const document = { topology: cache.topology, group, ...withExpectedMembers(verdict, members) }
    const status = isStrict && document.status !== 'connected' ? NOT_CONNECTED_STATUS : 200
    return { status, headers: UNCACHED, body: JSON.stringify(document) }
  }

  /** Adds `since` and `ends`. The plain list has neither: it would change with each renewal, and all agents read it. */
  function dated(member: Member, cache: TopologyCache): Member {
    const since = Math.min(...cache.sources.map((source) => source.listedSince(member.node)))
    return { ...member, ...(Number.isFinite(since) && { since }), ...registration.leasesOf(cache)?.get(member.node) }
  }

  function current(cache: TopologyCache): CurrentMembers {
    const snapshot = cache.snapshot()
    if (snapshot === undefined) {
      const message = 'No source has responded yet. See /v1/topologies and the log.'
      throw problem('no_answer_yet', message, cache.retryAfterMs())
    }
    const time = now()
    return { snapshot, time, headers: { ...REVALIDATED, ETag: snapshot.etag, ...agesOf(snapshot, time) } }
  }

  return { listMembers, showMember, showHealth, dated, current }
}
