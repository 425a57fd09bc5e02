// The optional half of the HTTP API: registration, long polling, and forwarding to the instance that owns a topology (a Durable Object).
// `buildReadOnlyApp` replaces it with a stub.
import { MAX_WAIT_MS } from '../../core/api/limits.ts'
import type { TopologyConfig } from '../../core/config/config.ts'
import { parseDuration } from '../../core/schema/duration.ts'
import { RollcallError } from '../../core/common/error.ts'
import { type RequestContext, MEMBER_ROUTE, type Owner, NO_WAIT_HEADERS, type TopologyHandler } from './context.ts'
import type { RouteHandler } from './middleware.ts'
import type { SourceLoaders } from '../cache/cached-source.ts'
import { waitAtMost } from '../../runtime/with-timeout.ts'
import { DEADLINE_MS } from '../cache/deadline.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'
import { problem } from '../http/problem.ts'
import { createChangeLog } from '../cache/change-log.ts'
import type { Sockets } from '../live/sockets.ts'
import { createLiveRoute } from './live-route.ts'
import { createRegistryRoutes, type RegistryParts } from './registry-routes.ts'
import { createRegistry, type Registry, type RegistryContext } from '../registry/registry.ts'
import type { Stores } from '../stores/store.ts'
import { matchesEtag } from '../cache/snapshot.ts'
import { createWaiters, type Waiters } from '../cache/long-poll.ts'

/** What app.ts needs for registries, long polling and forwarding. */
export type RegistryApp = ReturnType<typeof createRegistryApp>

interface RouteParts extends Omit<RegistryParts, 'registries' | 'changeLogs' | 'context' | 'sockets'> {
  addRoute: (method: string, path: string, handle: RouteHandler) => void
  inTopology: (verb: 'register', handle: TopologyHandler) => RouteHandler
}

// The owner's own deadline must pass first, because its response is more precise.
const OWNER_DEADLINE_MS = DEADLINE_MS + 500

/** The options for registries, owners and long polling. */
export interface RegistryAppOptions {
  /** The stores for leases on this host. Without any, a topology with a registry is a `config` error. @default none */
  stores?: Stores | undefined
  /** Enables long polling (`?wait=`). Aborting the signal ends every open poll. @default none: every caller gets a response at once */
  longPoll?: AbortSignal | undefined
  /** Returns the owner of a topology if another instance serves it. @default none: this instance serves every topology */
  ownerOf?: ((topology: string, config: TopologyConfig) => Owner | undefined) | undefined
}

interface RegistryAppParts extends RegistryAppOptions, Pick<RegistryContext, 'context' | 'saved'> {
  readonly registryOf?: typeof createRegistry | undefined
  readonly sockets?: Sockets | undefined
}

/** Creates the part of an app for registries, owners and long polling. */
export function createRegistryApp(options: RegistryAppParts) {
  const { stores = {}, longPoll, ownerOf, context, registryOf = createRegistry, saved, sockets } = options
  const registries = new Map<string, Registry>()
  const owners = new Map<string, Owner>()
  const waiters = new Map<TopologyCache, Waiters>()

  function waitersOf(cache: TopologyCache, ending: AbortSignal): Waiters {
    const made = waiters.get(cache) ?? createWaiters(cache, ending)
    waiters.set(cache, made)
    return made
  }

  return {
    /** The loader of a topology's registry, if it has one. Throws `config` if this host cannot store its leases. */
    loadersFor(topology: string, config: TopologyConfig): SourceLoaders {
      const registry = registryOf({ topology, config, stores, context, saved })
      const owner = ownerOf?.(topology, config)
      if (owner !== undefined) owners.set(topology, owner)
      if (registry === undefined) return {}
      registries.set(topology, registry)
      return { registry: async () => registry.source }
    },

    /** Waits for a new revision, for at most `?wait=`. Without long polling, returns a header that says so. */
    async waitForChange(c: RequestContext, cache: TopologyCache): Promise<object | undefined> {
      const wait = c.req.query('wait')
      if (wait === undefined) return undefined
      const ms = parseDuration(wait)
      if (ms === undefined) throw problem('bad_query', 'Invalid ?wait=. Use a duration like 25s.')
      if (longPoll === undefined) return NO_WAIT_HEADERS
      const snapshot = cache.snapshot()
      if (snapshot === undefined || !matchesEtag(snapshot.etag, c.req.header('if-none-match'))) return undefined
      const limit = { ms: Math.min(ms, MAX_WAIT_MS), signal: c.req.raw.signal }
      const changed = waitersOf(cache, longPoll).wait(snapshot, limit)
      return changed === undefined ? NO_WAIT_HEADERS : await changed
    },

    leasesOf: ({ topology }: TopologyCache) => registries.get(topology)?.leases,
    registryOf: ({ topology }: TopologyCache) => registries.get(topology),
    waitingFor: (cache: TopologyCache) => waiters.get(cache)?.count() ?? 0,

    /** Forwards the request to the topology's owner. Returns undefined if this app serves the topology itself. */
    forward(c: RequestContext, topology: string): Promise<Response> | undefined {
      const owner = owners.get(topology)
      return owner && askOwner(c, owner).catch(refuseUnreachable)
    },

    addRoutes({ addRoute, inTopology, ...given }: RouteParts): void {
      const changeLogs = new Map([...registries.keys()].map((topology) => [topology, createChangeLog()]))
      const parts = { registries, changeLogs, context, sockets, ...given }
      const { register, leave, acknowledge } = createRegistryRoutes(parts)
      addRoute('GET', `${MEMBER_ROUTE}/live`, inTopology('register', createLiveRoute(parts)))
      addRoute('PUT', MEMBER_ROUTE, inTopology('register', register))
      addRoute('DELETE', MEMBER_ROUTE, inTopology('register', leave))
      addRoute('DELETE', '/v1/topologies/:topology/lost', inTopology('register', acknowledge))
    },
  }
}

async function askOwner(c: RequestContext, owner: Owner): Promise<Response> {
  const waitMs = parseDuration(c.req.query('wait') ?? '') ?? 0
  const ms = OWNER_DEADLINE_MS + Math.min(waitMs, MAX_WAIT_MS)
  const response = await waitAtMost(ms, owner(c.req.raw))
  if (response === undefined) throw new RollcallError('timeout', `No response within ${ms} ms.`)
  return response
}

function refuseUnreachable(cause: unknown): never {
  const message = 'Cannot reach the instance that owns this topology. See the log.'
  throw new RollcallError('store_unavailable', message, { cause })
}
