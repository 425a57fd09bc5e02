import { Hono } from 'hono'
import type { AuthEntry, Config } from '../../core/config/config.ts'
import { type Member, memberNamed } from '../../core/model/member.ts'
import { isErlangName } from '../../core/model/node-name.ts'
import { plan } from '../../core/plan/plan.ts'
import type { PlanTopology } from '../../core/plan/types.ts'
import { VERSION } from '../../runtime/version.ts'
import { parseBasePath, redirectToPage } from './base-path.ts'
import { createAnswering, isTextFor } from './respond.ts'
import { type Figures, figuresOf, type RequestCounts } from './stats.ts'
import { selectionOf } from './member-filter.ts'
import { authorize, createAuthenticate, maySee, type Permission } from '../http/auth.ts'
import { credentialsOf } from '../http/credentials.ts'
import type { SourceLoaders } from '../cache/cached-source.ts'
import type { Observer, OwnCache } from '../cache/own-cache.ts'
import { createTopologyCache, type TopologyCache } from '../cache/topology-cache.ts'
import { readPlanRequest } from './plan-request.ts'
import { problem, problemReply, type Reply } from '../http/problem.ts'
import { createGate, createTurns } from '../http/rate-limit.ts'
import { createRegistryApp, type RegistryApp, type RegistryAppOptions } from './registry-app.ts'
import type { SourceContext } from '../../sources/source.ts'
import type { Log } from '../../runtime/log.ts'
import { type Compress, isNamed, type MembersSnapshot } from '../cache/snapshot.ts'
import {
  type Admitted,
  type Bindings,
  type Call,
  type CurrentMembers,
  nodeIn,
  ONE_MEMBER,
  UNWAITED,
} from './context.ts'
import { memberLine, PLAIN, planText } from '../http/plain-text.ts'

/** The options of {@link createApp}. */
export interface AppOptions extends RegistryAppOptions {
  /** The topologies to serve, by name. */
  topologies: Config['topologies']
  /** The tokens that may call, or `none` to admit every caller. Without it, every call under /v1 gets `auth_not_configured`. */
  auth?: Config['auth'] | undefined
  /** The path below which the host serves this app, such as `/rollcall`. @default the root */
  basePath?: string | undefined
  /** The origins of the pages that may call from a browser. @default none */
  cors?: Config['cors'] | undefined
  /** The warnings of the config. The app logs each one once. @default none */
  warnings?: Config['warnings'] | undefined
  /** Logs the metrics, at most once a minute, for a host whose instances nobody can scrape. @default false */
  logsFigures?: boolean | undefined
  /** The kinds of source that this host can query. A topology with another kind is a `config` error. */
  loaders: SourceLoaders
  /** Gets a line for each request and for each source that starts or stops failing. */
  log: Log
  /** The clock, in ms since the Unix epoch. @default Date.now */
  now?: (() => number) | undefined
  /** The network functions that sources use. @default `fetch`, and for `rollcall/functions` also the host's own DNS, if it has one */
  transports?: Partial<Pick<SourceContext, 'fetch' | 'fetchTrusting' | 'exchange' | 'resolvConf'>> | undefined
  /** How long a caller waits for fresh answers, in ms: see `TopologyCacheOptions`. @default 1000 */
  freshWaitMs?: number | undefined
  /** Compresses long lists of members with gzip, for a host whose platform does not do so. @default sends them as they are */
  compress?: Compress | undefined
  /** Checks each request first. It throws if the host refuses the request. @default admits every request */
  guard?: ((request: Request) => void) | undefined
  /** Routes that only some hosts have, by path: see host-routes.ts. @default none */
  routes?: Readonly<Record<string, Route>> | undefined
}

/** Answers a GET from the caches of all topologies, or from what the caller gets from this app. */
export type Route = (caches: readonly TopologyCache[], caller: RouteCaller) => Reply | Promise<Reply>

/** A route that programs also call, with caches and a caller of their own. */
export type ExportedRoute = (
  caches: readonly (OwnCache | Observer)[],
  caller: Pick<RouteCaller, 'authorization' | 'get'> & Partial<RouteCaller>,
) => ReturnType<Route>

/** An {@link ExportedRoute} of the first release, whose routes had no caller. */
export type CallerlessRoute = (
  caches: Parameters<ExportedRoute>[0],
  caller?: Parameters<ExportedRoute>[1],
) => ReturnType<Route>

/** The caller of a {@link Route}. */
export interface RouteCaller {
  /** The header `Authorization`, or what it would be with the token of `Rollcall-Token`. */
  readonly authorization: string | undefined
  /** Calls this app by GET, with the header of the caller. */
  readonly get: (path: string) => Promise<Response>
  readonly request: Request
  /** The topologies that the caller may read. Rejects without a token for that. */
  readonly visible: () => Promise<TopologyCache[]>
  /** How this instance is, with these topologies. */
  readonly figures: (caches: readonly TopologyCache[]) => Figures
}

const METHODS = ['GET', 'HEAD', 'POST', 'PUT', 'DELETE']
const FIGURES_EVERY_MS = 60_000
// RFC 9110, section 12.5.3: q=0 refuses it.
const TAKES_GZIP = /\bgzip\b(?!\s*;\s*q=0(\.0*)?\s*(,|$))/i
const UNCACHED = { 'Content-Type': 'application/json', 'Cache-Control': 'no-store' }
// A proxy may store a list of members, but must revalidate it for each request: an outdated list is worse than a late one.
const REVALIDATED = { ...UNCACHED, 'Cache-Control': 'private, no-cache' }

/** Builds the HTTP API of the given topologies, for any host that speaks `fetch`. Throws `config` if this host cannot serve one of them. */
export function createApp(options: AppOptions): Hono<{ Bindings: Bindings }> {
  return build(options, createRegistryApp)
}

/**
 * Builds the same API without registrations: no node can register, and no caller can wait for a change. It adds 11 kB less to a bundle. Throws
 * `config` if a topology has a registry.
 */
export function createReadOnlyApp(options: Omit<AppOptions, keyof RegistryAppOptions>): Hono<{ Bindings: Bindings }> {
  return build(options, () => NO_REGISTRY)
}

const NO_REGISTRY: RegistryApp = {
  loadersFor: () => ({}),
  waited: (c) => (c.req.query('wait') === undefined ? undefined : UNWAITED),
  leasesOf: () => undefined,
  waitingFor: () => 0,
  handOver: () => undefined,
  addRoutes: () => undefined,
}

function build(options: AppOptions, createRegistration: typeof createRegistryApp): Hono<{ Bindings: Bindings }> {
  const { log, now = Date.now, compress, logsFigures, routes = {} } = options
  for (const { message, ...fields } of options.warnings ?? []) log.warn(fields, message)
  const base = parseBasePath(options.basePath)
  const context = {
    now,
    log,
    fetch: (...request: Parameters<typeof fetch>) => fetch(...request),
    ...options.transports,
  }
  const registration = createRegistration(options, context)
  const caches = new Map<string, TopologyCache>()
  for (const [topology, config] of Object.entries(options.topologies)) {
    const loaders = { ...options.loaders, ...registration.loadersFor(topology, config) }
    caches.set(topology, createTopologyCache({ ...options, loaders, topology, config, context }))
  }
  const authenticate = createGate(createAuthenticate(options.auth, now), options.auth, now)
  const turnOf = createTurns()
  const answered = new Map<TopologyCache, CurrentMembers>()
  const app = new Hono<{ Bindings: Bindings }>()
  let requests: RequestCounts = {}
  let loggedAt = now()
  const answering = createAnswering({ ...options, now, answered: count })

  function count(route: string, status: number): void {
    const counts = (requests[route] ??= {})
    counts[status] = (counts[status] ?? 0) + 1
    if (!logsFigures || Math.abs(now() - loggedAt) < FIGURES_EVERY_MS) return
    // Another instance may answer for a topology. Then this one has never queried its sources.
    const own = [...caches.values()].filter(({ sources }) => sources.some((source) => source.last()))
    log.info(figures(own), 'metrics')
    loggedAt = now()
    requests = {}
  }

  function figures(some: readonly TopologyCache[]): Figures {
    return { requests, topologies: some.map((cache) => figuresOf(cache, registration, now())) }
  }

  /** Checks the token, and notes its name for the log. */
  function identify(c: Call): AuthEntry | Promise<AuthEntry> {
    return authenticate(credentialsOf(c.req), (name) => (c.token = name))
  }

  async function visibleTo(c: Call): Promise<TopologyCache[]> {
    const caller = await identify(c)
    authorize(caller, { verb: 'read' })
    return [...caches.values()].filter(({ topology }) => maySee(caller, topology))
  }

  /**
   * Wraps the handler of a topology's route. Strangers get no further than the token check, which touches no store and no other instance.
   * Then the topology's owner answers, if it has one.
   */
  const inTopology = (verb: Permission['verb'], handle: (c: Call, admitted: Admitted) => Reply | Promise<Reply>) =>
    answering((c) =>
      after<AuthEntry, Reply | Response>(identify(c), (caller) => {
        const topology = c.req.param('topology') ?? ''
        authorize(caller, { verb, topology })
        const cache = caches.get(topology)
        if (cache === undefined) throw problem('unknown_topology', 'a configured topology, got another')
        return registration.handOver(c, topology) ?? handle(c, { caller, cache })
      }),
    )

  function refreshed(c: Call, cache: TopologyCache): Promise<void> | undefined {
    return cache.refresh((ask) => c.env?.waitUntil?.(ask))
  }

  function callerOf(c: Call): RouteCaller {
    const authorization = credentialsOf(c.req)
    const headers = authorization === undefined ? {} : { authorization }
    const get = async (path: string) => await app.request(base + path, { headers }, c.env)
    return { authorization, get, request: c.req.raw, visible: () => visibleTo(c), figures }
  }

  async function listTopologies(c: Call): Promise<Reply> {
    const topologies = (await visibleTo(c)).map((cache) => ({
      topology: cache.topology,
      sources: cache.sources.map((source) => ({
        source: source.id,
        outcome: source.last()?.outcome,
      })),
    }))
    return ok(JSON.stringify({ topologies }), REVALIDATED)
  }

  function listMembers(c: Call, { cache }: Admitted): Reply | Promise<Reply> {
    return after(refreshed(c, cache), () =>
      after(registration.waited(c, cache), (refusal) => membersReply(c, cache, refusal)),
    )
  }

  function membersReply(c: Call, cache: TopologyCache, refusal: object | undefined): Reply {
    const { snapshot: whole, time, headers } = current(cache)
    const isWanted = c.req.url.includes('?') ? selectionOf(c.req.queries()) : undefined
    const all = refusal === undefined ? headers : { ...headers, ...refusal }
    if (isNamed(whole.etag, c.req.header('if-none-match'))) return { status: 304, headers: all, body: null }
    const snapshot = isWanted ? whole.only(whole.members.filter(isWanted).map((each) => dated(each, cache))) : whole
    if (isTextFor(c)) return ok(snapshot.lines(), { ...all, ...PLAIN })
    if (compress === undefined || !TAKES_GZIP.test(c.req.header('accept-encoding') ?? '')) {
      return ok(snapshot.body?.(time) ?? snapshot.render(time), all)
    }
    const body = snapshot.pack(time, compress)
    return { status: 200, headers: typeof body === 'string' ? all : { ...all, 'Content-Encoding': 'gzip' }, body }
  }

  async function showMember(c: Call, { cache }: Admitted): Promise<Reply> {
    const node = nodeIn(c)
    await refreshed(c, cache)
    const { snapshot, time } = current(cache)
    const member = memberNamed(snapshot.members, node)
    if (member === undefined) throw problem('not_listed', 'a node that a source of this topology lists, got another')
    const headers = { ...UNCACHED, ...agesOf(snapshot, time) }
    if (isTextFor(c)) return ok(memberLine(member), { ...headers, ...PLAIN })
    return ok(JSON.stringify(dated(member, cache)), headers)
  }

  /** Adds `since` and `ends`. The plain list has neither: it would change with each renewal, and all agents read it. */
  function dated(member: Member, cache: TopologyCache): Member {
    const since = Math.min(...cache.sources.map((source) => source.listedSince(member.node)))
    return { ...member, ...(Number.isFinite(since) && { since }), ...registration.leasesOf(cache)?.get(member.node) }
  }

  function current(cache: TopologyCache): CurrentMembers {
    const snapshot = cache.snapshot()
    const last = answered.get(cache)
    if (snapshot === undefined) {
      const sentence = 'an answer from a source, got none yet: see /v1/topologies and the log'
      throw problem('no_answer_yet', sentence, 'function', cache.retryAfterMs())
    }
    const time = now()
    // A busy function answers dozens of calls in the same millisecond.
    if (last?.snapshot === snapshot && last.time === time) return last
    const headers = { ...REVALIDATED, ETag: snapshot.etag, ...agesOf(snapshot, time) }
    const made = { snapshot, time, headers }
    answered.set(cache, made)
    return made
  }

  async function makePlan(c: Call, { caller, cache }: Admitted): Promise<Reply> {
    const { self, connected, ended, farewells, state } = await readPlanRequest(
      c.req.raw,
      () => turnOf(caller),
      c.env?.shortcuts,
    )
    authorize(caller, { verb: 'plan', node: self })
    await refreshed(c, cache)
    const { topology, config, sources } = cache
    // Scripts and the Erlang client read the text, and older copies of the cron script put its names into Elixir code.
    const names = isTextFor(c) ? (isErlangName(self) ? 'erlang' : 'shell-safe') : undefined
    const asked: PlanTopology = {
      ...config,
      names,
      sources: sources.map(({ id }) => id),
      observations: cache.observations(),
    }
    const time = now()
    const made = plan(state, {
      self,
      now: time,
      links: connected,
      outcomes: ended,
      farewells,
      topologies: { [topology]: asked },
    })
    const snapshot = cache.snapshot()
    // A caller that waits for a change from this revision on misses none that came after the plan.
    const headers = {
      ...UNCACHED,
      ...(snapshot && { ...agesOf(snapshot, time), 'Rollcall-Revision': snapshot.revision }),
    }
    if (!isTextFor(c)) return ok(JSON.stringify(made), headers)
    const isPolledRegistry = options.longPoll === undefined && registration.leasesOf(cache) !== undefined
    return ok(planText(made, { now: time, intervalMs: config.intervalMs, isPolledRegistry }), { ...headers, ...PLAIN })
  }

  function refuse(c: Call): Reply {
    // Hono answers HEAD with the route for GET.
    const routeOf = (method: string) => app.router.match(method === 'HEAD' ? 'GET' : method, c.req.path)[0]
    const allowed = METHODS.filter((method) => routeOf(method).length > 0)
    if (allowed.length === 0) throw problem('not_found', `a route listed in ${base}/openapi.json, got an unknown path`)
    const sentence = `the method ${allowed.join(' or ')}, got another`
    const reply = problemReply(problem('method_not_allowed', sentence), isTextFor(c))
    return { ...reply, headers: { ...reply.headers, Allow: allowed.join(', ') } }
  }

  const api = app.basePath(base)
  registration.addRoutes(api, {
    inTopology,
    current: async (c, cache) => {
      await refreshed(c, cache)
      return current(cache)
    },
  })
  api.get('/v1/topologies', answering(listTopologies))
  api.get('/v1/topologies/:topology/members', inTopology('read', listMembers))
  api.get(ONE_MEMBER, inTopology('read', showMember))
  api.post('/v1/topologies/:topology/plan', inTopology('plan', makePlan))
  api.get(
    '/healthz',
    answering(() => ok(JSON.stringify({ status: 'ok', version: VERSION }), UNCACHED)),
  )
  for (const [path, route] of Object.entries(routes)) {
    app.get(
      base + path,
      answering((c) => route([...caches.values()], callerOf(c))),
    )
  }
  if (base !== '' && '/' in routes)
    app.get(
      base,
      answering(() => redirectToPage(base)),
    )
  app.notFound(answering(refuse))
  return app
}

/** Continues with a value at once, or when its promise resolves. Hono and its adapters send a response faster if it is not a promise. */
function after<Value, Result>(
  value: Value | Promise<Value>,
  use: (value: Value) => Result | Promise<Result>,
): Result | Promise<Result> {
  return value instanceof Promise ? value.then(use) : use(value)
}

function ok(body: Reply['body'], headers: Reply['headers']): Reply {
  return { status: 200, headers, body }
}

function agesOf(snapshot: MembersSnapshot, time: number): Record<string, string> {
  const ageMs = Math.max(0, time - snapshot.at)
  return { Age: String(Math.floor(ageMs / 1_000)), 'Rollcall-Age-Ms': String(ageMs) }
}
