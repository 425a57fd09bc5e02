// Turns an entry of `sources` into something that the agent can query. `openSource` gives every source the same context, deadline,
// validation and redaction, and polls those that have no watch. A path or a package name is a user's plugin, which custom.ts loads.
//
// A built-in is declared in core/sources/ and listed in core/config/source-kinds.ts. Its I/O is in this directory, and
// has a line in `allSources` below. Kubernetes, Rancher and gossip are plugins like a user's. rancher/ is a short
// example.
import type { SourceConfig } from '../../core/config/config.ts'
import type { SourceKind } from '../../core/config/source-kinds.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { HealthReport } from '../../core/health/report.ts'
import type { Observation } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { ownEntry } from '../../core/plan/state.ts'
import { isPlugin } from '../../core/sources/custom.ts'
import { portableSources } from '../../sources/portable.ts'
import { withRedaction } from '../../sources/shared/redacted-source.ts'
import { transports } from '../../sources/shared/transports.ts'
import { fetchFor, type LoadersOf, type Source, type SourceContext } from '../../sources/source.ts'
import type { Log } from '../../runtime/log.ts'
import { type Clock, systemClock } from '../../runtime/clock.ts'
import { createPluginLog } from '../../runtime/emit-event.ts'
import { withTimeout } from '../../runtime/with-timeout.ts'
import { createLookup, type LookupFunction, poll, requireObservation } from '../../sources/shared/poll.ts'
import type { FunctionSource } from './function/source.ts'

/** The sources that an agent can query, by kind. Each call loads the code and gives a new source with its own state. */
export const allSources: LoadersOf<SourceKind> = {
  ...portableSources,
  function: async () => (await import('./function/source.ts')).createFunctionSource(),
  exec: async () => (await import('./exec.ts')).execSource,
  kubernetes: async () => (await import('./kubernetes/source.ts')).createKubernetesSource(),
  epmd: async () => (await import('./epmd.ts')).createEpmdSource(),
  rancher: async () => (await import('./rancher/source.ts')).rancherSource,
  consul: async () => (await import('./consul/source.ts')).createConsulSource(),
  gossip: async () => (await import('./gossip/source.ts')).createGossipSource(),
  postgres: async () => (await import('../../sources/postgres/source.ts')).createPostgresSource(),
}

/** A configured source, ready to be queried. */
export interface OpenSource {
  readonly id: string
  readonly topology: string
  /** What it was opened with (fingerprint.ts). Absent if the agent cannot reload. */
  readonly fingerprint?: unknown
  /** Queries the source once. A watch-only source gives its last observation within `listenMs`. */
  look: LookupFunction
  /** At a controller: has members scan the addresses of the last `look` that did not reply. Undefined without news. */
  readonly relayScans?: () => Promise<Observation | undefined>
  /** Gives observations until `signal`. With an interval of 0 it gives none. */
  watch(signal: AbortSignal): AsyncIterable<Observation>
  /** Whether the source has listed a node, or the address of one, since it was opened. */
  readonly hasListed: () => boolean
  /** A watch that is silent for longer counts as dead, in ms. */
  readonly silenceMs: number
  /** Whether a lookup or a watch may register this node, or send heartbeats for it. */
  readonly mayAnnounce: boolean
  /** Tells others that this node leaves the cluster; absent if the source cannot do so. */
  readonly leave?: (signal: AbortSignal) => Promise<void>
  /** Sends this node's report to a discovery function, if that is due. It logs a failure. */
  readonly sendReport?: (signal: AbortSignal) => Promise<void>
  /** Reloads the source after the node has left and restarted, so that the source announces it under a new id. */
  readonly restart: () => Promise<void>
  /** Makes a polled source start its next lookup now. A source's own watch is not interrupted. */
  readonly pollNow: () => void
  /** Ends a plugin's instance. A watch or a lookup ends with its own signal, which should abort first. */
  readonly close: () => void
}

/** For which node and topology a source is opened, and how it is queried. */
export interface OpenSourceOptions {
  topology: string
  /** The polling interval, in ms; 0 means that the source is queried only by `look`. */
  intervalMs: number
  /** Whether DNS is also queried when a TTL ends. @default false */
  followsTtl?: boolean | undefined
  /** The name of this node; absent if there is none. */
  self?: NodeName | undefined
  /** Returns the address at which others dial this node, if its name is not enough. */
  address?: SourceContext['address']
  /** Asks this node for its incarnation, from which a registration without a watch derives its id. */
  incarnation?: () => Promise<number | undefined>
  /** Returns this node's report on the topology, for a discovery function. */
  report?: () => HealthReport | undefined
  log: Log
  /** @default systemClock */
  clock?: Clock
  /**
   * How long a lookup listens to a watch-only source, in ms. If it is set, the source does not announce this node.
   * @default what the source sets
   */
  listenMs?: number | undefined
  /**
   * Loads the source.
   * @default from {@link allSources}, or from the plugin's file or package
   */
  load?: (source: SourceConfig) => Promise<Source<unknown>>
}

/** One loaded copy of a source, with its own state. */
interface Instance {
  readonly source: Source<unknown>
  readonly sendReport: FunctionSource['sendReport'] | undefined
  readonly end: () => void
}

// A source has its own timeouts, and their messages say more. This one is for a source that hangs in spite of them.
const LOOKUP_TIMEOUT_MS = 30_000

/** Loads a source and makes its context. Throws `config` if an agent cannot query this kind of source. */
export async function openSource(config: SourceConfig, options: OpenSourceOptions): Promise<OpenSource> {
  const { topology, intervalMs, self, address, log, clock = systemClock, load, listenMs } = options
  let instance = await loadInstance(config, load)
  let isClosed = false
  let interruption = new AbortController()
  let ttlMs = Infinity
  const { now } = clock
  const context = {
    source: config.id,
    ...(self !== undefined && { self }),
    ...(address !== undefined && { address }),
    ...(config.kind === 'function' && { incarnation: options.incarnation, report: options.report }),
    // Only single queries (`rollcall look`, `rollcall plan`) set `listenMs`, and they must not announce this node.
    ...(listenMs !== undefined && { listenOnly: true }),
    now,
    ...(intervalMs > 0 && { intervalMs }),
    ...(options.followsTtl && { onTtl: (ms = Infinity) => void (ttlMs = Math.min(ttlMs, ms)) }),
    // A custom loader may return a user's source, which emits events as a plugin does.
    log: load === undefined ? log : createPluginLog(log),
    ...transports,
    fetch: fetchFor(config.options, transports, `source ${config.id}`),
  }
  const given = config.kind === 'function' ? { topology, ...config.options } : config.options
  const { timeout } = config.options
  const timeoutMs = Math.max(LOOKUP_TIMEOUT_MS, 2 * (typeof timeout === 'number' ? timeout : 0), 2 * (listenMs ?? 0))
  const createCurrentLookup = () => {
    const { source } = instance
    const queryable = source.look ? source : { ...source, look: lookupFromWatch(source, listenMs) }
    return createLookup(queryable, { options: given, context, clock, timeoutMs })
  }
  let currentLookup = createCurrentLookup()
  let hasListed = false
  function track(observation: Observation): Observation {
    hasListed ||= (observation.members?.length ?? 0) > 0
    return observation
  }
  const look: LookupFunction = async (signal) => {
    ttlMs = Infinity
    return track(await currentLookup(signal))
  }

  function isPolled(): boolean {
    const { source } = instance
    if (source.watch === undefined || intervalMs === 0) return true
    // With `watch: false` a source that could watch is polled.
    return config.options.watch === false && source.look !== undefined
  }

  async function* follow(signal: AbortSignal): AsyncGenerator<Observation> {
    const stream = instance.source.watch?.(given, { ...context, signal })
    for await (const observation of stream ?? []) yield track(requireObservation(observation, config.id))
  }

  async function* watch(outer: AbortSignal): AsyncGenerator<Observation> {
    for (;;) {
      const { signal: interrupted } = interruption
      const signal = AbortSignal.any([outer, interrupted])
      yield* isPolled() ? poll(look, { intervalMs, ttlMs: () => ttlMs, signal, clock }) : follow(signal)
      if (outer.aborted || !interrupted.aborted) return
    }
  }

  function restartWatch(): void {
    interruption.abort()
    interruption = new AbortController()
  }

  const { source: first } = instance
  return {
    id: config.id,
    topology,
    look,
    hasListed: () => hasListed,
    // A source that announces a node can also announce its leave. What a plugin does is not known.
    mayAnnounce: self !== undefined && (first.leave !== undefined || isPlugin(config.kind)),
    watch,
    // A watch gives an observation in every period, and three may be missing. A throttled poll backs off up to 30 s,
    // and its lookup may take `timeoutMs`.
    silenceMs:
      intervalMs === 0 ? Infinity : 3 * Math.max(intervalMs, first.periodMs ?? 0) + LOOKUP_TIMEOUT_MS + timeoutMs,
    ...(first.leave && { leave: async (signal) => await instance.source.leave?.(given, { ...context, signal }) }),
    sendReport: async (signal) => await instance.sendReport?.(signal),
    async restart() {
      let next: Instance
      try {
        next = await loadInstance(config, load)
      } catch (error) {
        // A plugin's factory may fail now. Its old instance still lists the nodes.
        log.error({ source: config.id, err: error }, 'cannot reload the source, so it may not announce this node')
        return
      }
      if (isClosed) return next.end()
      const previous = instance
      instance = next
      currentLookup = createCurrentLookup()
      restartWatch()
      previous.end()
    },
    pollNow() {
      if (isPolled()) restartWatch()
    },
    close() {
      isClosed = true
      instance.end()
    },
  }
}

/** Waits for sources to open. If one fails, it rejects at once, and closes the others except for those `inUse`. */
export async function allOrNone(
  opening: readonly Promise<OpenSource>[],
  inUse: readonly OpenSource[] = [],
): Promise<OpenSource[]> {
  try {
    return await Promise.all(opening)
  } catch (error) {
    const closing = opening.map(async (each) => {
      const source = await each
      if (!inUse.includes(source)) source.close()
    })
    void Promise.allSettled(closing)
    throw error
  }
}

async function loadInstance(config: SourceConfig, load: OpenSourceOptions['load']): Promise<Instance> {
  const lifetime = new AbortController()
  try {
    const loading = load === undefined ? loadSource(config, lifetime.signal) : load(config)
    const loaded: Source<unknown> & Partial<Pick<FunctionSource, 'sendReport'>> = await loading
    const sendReport = config.kind === 'function' ? loaded.sendReport : undefined
    return { source: withRedaction(loaded, config.options), sendReport, end: () => lifetime.abort() }
  } catch (error) {
    // A plugin's factory has run by the time its options are refused.
    lifetime.abort()
    throw error
  }
}

async function loadSource(config: SourceConfig, lifetime: AbortSignal): Promise<Source<unknown>> {
  const { id, kind } = config
  if (isPlugin(kind)) return await (await import('./custom.ts')).loadCustomSource(config, lifetime)
  const load = ownEntry(allSources, kind)
  if (load !== undefined) return await load()
  const kinds = Object.keys(allSources).join(', ')
  // Leases are held by a function, so a config with `registry` here means the `function` source.
  const hint = kind === 'registry' ? '. To register, use the function source with register: true' : ''
  throw new RollcallError('config', `source ${id}: an agent cannot query a ${kind} source (supported: ${kinds})${hint}`)
}

/** Builds a `look` for a watch-only source. */
function lookupFromWatch(source: Source<unknown>, givenMs: number | undefined): NonNullable<Source<unknown>['look']> {
  return async (options, context) => {
    const listenMs = givenMs ?? source.listenMs?.(options)
    return await withTimeout({ ms: listenMs ?? Infinity, signal: context.signal }, async (signal) => {
      let last: Observation | undefined
      for await (const observation of source.watch?.(options, { ...context, signal }) ?? []) {
        last = observation
        if (listenMs === undefined) break
      }
      if (last !== undefined) return last
      const name = `Source ${context.source}`
      if (signal.aborted) throw new RollcallError('nothing_heard', `${name} heard from no node within ${listenMs} ms.`)
      throw new RollcallError('watch_ended', `${name} ended its watch without a result.`)
    })
  }
}
