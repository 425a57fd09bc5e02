// `POST plan`: runs the core's plan for one node, on the cached responses of the sources.
import type { AuthEntry } from '../../core/config/config.ts'
import { withSentAt } from '../../core/health/report.ts'
import { hostOutside } from '../../core/model/allowlist.ts'
import { type Member, memberNamed } from '../../core/model/member.ts'
import { isErlangName, isShellSafe, type NodeName } from '../../core/model/node-name.ts'
import { droppedNodes } from '../../core/plan/dropped.ts'
import { planWithPeers } from '../../core/plan/plan.ts'
import type { Plan, PlanTopology } from '../../core/plan/types.ts'
import type { CachedSource } from '../cache/cached-source.ts'
import { waitAtMost } from '../../runtime/with-timeout.ts'
import { DEADLINE_MS, type WaitingRequest } from '../cache/deadline.ts'
import { planRevisionOf } from '../cache/plan-revision.ts'
import { NO_RESPONSE_YET, type TopologyCache } from '../cache/topology-cache.ts'
import type { DisconnectCounters } from '../health/disconnect-counter.ts'
import type { HealthMonitor } from '../health/monitor.ts'
import { authorize } from '../http/auth.ts'
import { PLAIN, planText } from '../http/plain-text.ts'
import type { Reply } from '../http/problem.ts'
import {
  agesOf,
  type Authorized,
  keepAlive,
  NO_WAIT_HEADERS,
  ok,
  preferredReturn,
  type RequestContext,
  UNCACHED,
} from './context.ts'
import { wantsText } from './middleware.ts'
import { readPlanRequest } from './plan-request.ts'
import type { RegistryApp } from './registry-app.ts'

/** The parts of the app that the route uses. */
export interface PlanParts {
  readonly now: () => number
  readonly registration: RegistryApp
  readonly health: HealthMonitor
  readonly counters: DisconnectCounters | undefined
  /** This host has no long polling. */
  readonly isPolled: boolean
  /** This host freezes the process between requests. */
  readonly freezes: boolean
  /** Waits for a token's turn to parse a large body. */
  readonly enqueue: (caller: AuthEntry) => Promise<void>
  /** Queries the sources that are due. */
  readonly refreshed: (c: RequestContext, cache: TopologyCache, request: WaitingRequest) => Promise<void> | undefined
  /** Adds a member's times. */
  readonly dated: (member: Member, cache: TopologyCache) => Member
}

// The other stores have one writer, whose cache gets each registration.
const SHARED_STORES = new Set<unknown>(['dynamodb', 'postgres'])
// A slower store cannot register a node either, which takes a read and a write.
const REREAD_MS = DEADLINE_MS / 2
const REPORTED = { status: 204, headers: { 'Preference-Applied': 'return=minimal' }, body: null }

/** Creates the handler of the route. */
export function createPlanRoute(parts: PlanParts): (c: RequestContext, authorized: Authorized) => Promise<Reply> {
  const { now, registration, health, counters, isPolled, freezes, enqueue, refreshed, dated } = parts

  async function makePlan(c: RequestContext, { caller, cache }: Authorized): Promise<Reply> {
    const arrivedAt = now()
    const {
      self,
      connected,
      ended,
      farewells,
      state,
      report: given,
    } = await readPlanRequest(c.req.raw, () => enqueue(caller), c.env?.shortcuts)
    authorize(caller, { verb: 'plan', node: self })
    const askedAt = now()
    const isReportOnly = preferredReturn(c) === 'minimal'
    const isStarting = state === undefined
    const mayBeNew = !isReportOnly && (isStarting || !hasMember(connected, cache))
    const unread = mayBeNew ? await rereadRegistry(c, cache) : undefined
    await refreshed(c, cache, { isStarting, spentMs: Math.max(0, now() - askedAt) })
    const report = withSentAt(given, arrivedAt)
    health.keep(cache, self, report)
    counters?.planned(cache, self, report)
    // An agent makes its own plans, and sends this request only for its report.
    if (isReportOnly) return REPORTED
    const { topology, config, sources } = cache
    // Scripts and the Erlang client read the text, and older copies of the cron script put its names into Elixir code.
    const names = wantsText(c) ? (isErlangName(self) ? 'erlang' : 'shell-safe') : undefined
    const listed = memberNamed(cache.snapshot()?.members ?? [], self)
    const outside = hostOutside(listed ?? { node: self }, config.hosts)
    // No node dials one outside `hosts`, so it must not take itself for the first. Every client obeys `minPeers`.
    const policy = outside === undefined ? config.policy : { ...config.policy, minPeers: config.policy.minPeers || 1 }
    const input: PlanTopology = {
      ...config,
      policy,
      names,
      sources: sources.map(({ id }) => id),
      observations: cache.observations(),
    }
    const time = now()
    const made = planWithPeers(state, {
      self,
      now: time,
      links: connected,
      outcomes: ended,
      farewells,
      topologies: { [topology]: input },
    })
    reportUnknownSources(made.plan, cache, unread)
    const snapshot = cache.snapshot()
    // A caller that starts long polling from this revision misses no change made after the plan.
    const headers = {
      ...UNCACHED,
      ...(snapshot && { ...agesOf(snapshot, time), 'Rollcall-Revision': snapshot.revision }),
      ...(isPolled && NO_WAIT_HEADERS),
    }
    if (!wantsText(c)) return ok(JSON.stringify(made.plan), headers)
    const isPolledRegistry = isPolled && registration.leasesOf(cache) !== undefined
    const hasFrozenQuery =
      freezes && input.observations.some(({ outcome, at }) => outcome !== 'failed' && at + config.intervalMs < askedAt)
    const timing = { now: time, intervalMs: config.intervalMs, isPolled, isPolledRegistry, hasFrozenQuery }
    const peers = oldestFirst(made.peers(), cache)
    const fallback = {
      peers,
      policy,
      // An unlisted node with peers may be one that only dials out.
      outside: listed !== undefined || peers.length === 0 ? outside : undefined,
      outlook: made.outlook(),
      delisted: delistedOf([self, ...peers], cache),
      dropped: droppedOf(peers, made.plan, connected),
      revision: planRevisionOf(cache),
    }
    return ok(planText(made.plan, fallback, timing), { ...headers, ...PLAIN })
  }

  /** The oldest member is the most likely to be in the cluster, and nodes that start together all join that one. */
  function oldestFirst(nodes: readonly NodeName[], cache: TopologyCache): NodeName[] {
    return nodes
      .map((node) => dated({ node, status: 'up' }, cache))
      .sort((a, b) => (a.since ?? 0) - (b.since ?? 0))
      .map(({ node }) => node)
  }

  return makePlan
}

function hasMember(nodes: readonly NodeName[], cache: TopologyCache): boolean {
  const members = cache.snapshot()?.members ?? []
  return nodes.some((node) => memberNamed(members, node) !== undefined)
}

/**
 * Reads a store that other instances write to. From the cache, two nodes that have registered at different instances
 * would each start as the only one. Returns the registry's source if that takes too long.
 */
async function rereadRegistry(c: RequestContext, cache: TopologyCache): Promise<CachedSource | undefined> {
  const entry = cache.config.sources.find(
    ({ kind, options }) => kind === 'registry' && SHARED_STORES.has(options.store),
  )
  const source = cache.sources.find(({ id }) => id === entry?.id)
  // A plan with a failed source lets no node start alone, and the backoff applies.
  if (source?.requery === undefined || source.last()?.outcome === 'failed') return undefined
  const waitUntil = (query: Promise<void>) => keepAlive(c, query)
  const reading = source.requery(waitUntil).then(() => true)
  // The other sources need not wait for the registry.
  for (const each of cache.sources) void each.due(waitUntil)
  return (await waitAtMost(REREAD_MS, reading)) ? undefined : source
}

function delistedOf(nodes: readonly NodeName[], cache: TopologyCache): NodeName[] {
  if (cache.sources.some((source) => source.last()?.outcome !== 'complete')) return []
  const members = cache.snapshot()?.members ?? []
  return nodes.filter((node) => isShellSafe(node) && memberNamed(members, node) === undefined)
}

function droppedOf(peers: readonly NodeName[], { state }: Plan, connected: readonly NodeName[]): NodeName[] {
  const side = new Set([state.self, ...connected])
  return Object.values(state.topologies).flatMap((topology) => {
    const dropped = droppedNodes(topology, side)
    return peers.filter((node) => dropped.has(node) && isShellSafe(node))
  })
}

/** Reports the sources that this instance has yet to hear from as failed, whatever the caller's state remembers. */
function reportUnknownSources({ topologies }: Plan, { topology, sources }: TopologyCache, unread?: CachedSource): void {
  for (const source of sources) {
    const report = topologies[topology]?.sources[source.id]
    const isKnown = source.last() !== undefined && source !== unread
    if (report === undefined || report.error !== undefined || isKnown) continue
    report.outcome = 'failed'
    report.error = NO_RESPONSE_YET
  }
}
