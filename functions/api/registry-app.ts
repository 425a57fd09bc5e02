import type { Hono } from 'hono'
import type { TopologyConfig } from '../../core/config/config.ts'
import { parseDuration } from '../../core/schema/duration.ts'
import { RollcallError } from '../../core/common/error.ts'
import { type Admitted, type Bindings, type Call, ONE_MEMBER, type Owner, UNWAITED } from './context.ts'
import type { SourceLoaders } from '../cache/cached-source.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'
import { problem, type Reply } from '../http/problem.ts'
import { createRegistryRoutes, type RegistryParts } from './registry-routes.ts'
import { createRegistry, type Registry, type RegistryContext } from '../registry/registry.ts'
import type { Stores } from '../stores/store.ts'
import { isNamed } from '../cache/snapshot.ts'
import { createWaiters, type Waiters } from '../cache/long-poll.ts'

/** The part of an app for registries, for callers that wait for a change, and for topologies that another instance owns. */
export interface RegistryApp {
  /** Gives the loader of a topology's registry, if the topology has one. Throws `config` if this host cannot store its leases. */
  loadersFor(topology: string, config: TopologyConfig): SourceLoaders
  /** Waits until the members change, for at most `?wait=`. If the app cannot wait, it gives a header that says so. */
  waited(c: Call, cache: TopologyCache): object | undefined | Promise<undefined>
  /** The times of each registered node, if the topology has a registry. */
  leasesOf(cache: TopologyCache): Registry['leases'] | undefined
  /** How many callers wait for a change. */
  waitingFor(cache: TopologyCache): number
  /** Hands the request to the topology's owner. Gives undefined if this app answers for the topology. */
  handOver(c: Call, topology: string): Promise<Response> | undefined
  /** Adds the routes with which nodes register and leave. */
  addRoutes(app: Hono<{ Bindings: Bindings }>, parts: RouteParts): void
}

interface RouteParts extends Omit<RegistryParts, 'registries'> {
  inTopology: (
    verb: 'register',
    handle: (c: Call, admitted: Admitted) => Promise<Reply>,
  ) => (c: Call) => Response | Promise<Response>
}

// Most proxies and load balancers close a request without a response after one minute.
const MAX_WAIT_MS = 30_000

const IN_MEMORY =
  'The registry has no store, so it uses memory: another instance lists none of its nodes. Set store: postgres, or store: memory for one instance.'

/** The options for registries, owners and long polling. */
export interface RegistryAppOptions {
  /** The stores for leases on this host. Without any, a topology with a registry is a `config` error. @default none */
  stores?: Stores | undefined
  /** Allows callers to wait for a change (`?wait=`). Its abort ends every wait. @default none: every caller gets a response at once */
  longPoll?: AbortSignal | undefined
  /** Gives the owner of a topology if another instance answers for it. @default none: this instance answers for every topology */
  ownerOf?: ((topology: string, config: TopologyConfig) => Owner | undefined) | undefined
}

/** Makes the part of an app for registries, owners and long polling. */
export function createRegistryApp(
  { stores = {}, longPoll, ownerOf }: RegistryAppOptions,
  context: RegistryContext['context'],
): RegistryApp {
  const registries = new Map<string, Registry>()
  const owners = new Map<string, Owner>()
  const waiters = new Map<TopologyCache, Waiters>()

  function waitersOf(cache: TopologyCache, ending: AbortSignal): Waiters {
    const made = waiters.get(cache) ?? createWaiters(cache, ending)
    waiters.set(cache, made)
    return made
  }

  return {
    loadersFor(topology, config) {
      const registry = createRegistry({ topology, config, stores, context })
      const owner = ownerOf?.(topology, config)
      if (owner !== undefined) owners.set(topology, owner)
      if (registry === undefined) return {}
      if (config.sources.some(({ kind, options }) => kind === 'registry' && options.store === undefined)) {
        context.log.warn({ type: 'store_in_memory', topology }, IN_MEMORY)
      }
      registries.set(topology, registry)
      return { registry: async () => registry.source }
    },

    waited(c, cache) {
      const wait = c.req.query('wait')
      if (wait === undefined) return undefined
      const ms = parseDuration(wait)
      if (ms === undefined) throw problem('bad_query', '?wait= with a duration like 25s, got another text')
      if (longPoll === undefined) return UNWAITED
      const snapshot = cache.snapshot()
      if (snapshot === undefined || !isNamed(snapshot.etag, c.req.header('if-none-match'))) return undefined
      const options = { ms: Math.min(ms, MAX_WAIT_MS), signal: c.req.raw.signal }
      return waitersOf(cache, longPoll).wait(snapshot, options) ?? UNWAITED
    },

    leasesOf: ({ topology }) => registries.get(topology)?.leases,
    waitingFor: (cache) => waiters.get(cache)?.count() ?? 0,
    handOver: (c, topology) => owners.get(topology)?.(c.req.raw).catch(refuseUnreachable),

    addRoutes(app, { inTopology, ...parts }) {
      const { register, leave } = createRegistryRoutes({ registries, ...parts })
      app.put(ONE_MEMBER, inTopology('register', register))
      app.delete(ONE_MEMBER, inTopology('register', leave))
    },
  }
}

function refuseUnreachable(cause: unknown): never {
  const message = "[function] expected an answer from this topology's owner, got an error: see the log"
  throw new RollcallError('store_unavailable', message, { cause })
}
