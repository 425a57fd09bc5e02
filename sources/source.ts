// A source tells rollcall which nodes exist. It only reports observations: `complete`, `partial` or `failed`. Whether a node is connected or removed
// is decided by `plan()`. The rule that every source must keep is that a failure never looks like an empty list; test/contract/source-contract.ts
// checks it. This directory has the sources that discovery functions can run too, `agent/plugins/` has those that need an agent, and `core/sources/`
// has the options and the pure parsers of both.
import { describeError, RollcallError } from '../core/common/error.ts'
import type { Member, Observation } from '../core/model/member.ts'
import type { NodeName } from '../core/model/node-name.ts'
import type { SystemResolver } from '../runtime/dns/resolv-conf.ts'
import type { Log } from '../runtime/log.ts'

/** What rollcall passes to a source: the name of this node, the clock, the log and the network. */
export interface SourceContext {
  /** The id of the source, for its observations. */
  source: string
  /** The name of this node; absent in a discovery function, which is not a node. */
  self?: NodeName
  /** Returns the address at which others dial this node, if its name is not enough; undefined while the address is unknown. */
  address?: () => Member['address']
  /** The source must not announce this node. Set for single queries, as in `rollcall look`. */
  listenOnly?: boolean
  /** Aborts every wait and every request of the source. */
  signal: AbortSignal
  /** Ms since the Unix epoch. */
  now: () => number
  /**
   * The polling interval, in ms. A watch gives an observation at least as often, or as often as its `periodMs` says. Absent if the source
   * is queried only once.
   */
  intervalMs?: number
  log: Log
  /** With the option `caFile`, it trusts only the CA certificates in that file. */
  fetch: typeof fetch
  /** Creates a `fetch` that trusts only the CA certificates in a file. Absent on hosts without files (Workers). */
  fetchTrusting?: (caFile: string) => typeof fetch
  /**
   * Sends one DNS packet and gives the response. `server` is `udp://host:port` or `tcp://host:port`. Absent on hosts without sockets
   * (Workers).
   */
  exchange?: (server: string, packet: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>
  /** Receives the TTL of each DNS response of a lookup in ms, if it has one. Absent if the source is queried at a fixed interval. */
  onTtl?: (ms?: number) => void
  /** Reads the system's resolv.conf(5), again at each lookup. Absent on hosts without that file (Workers). */
  resolvConf?: () => Promise<SystemResolver>
}

/** Checks a source's options. A schema of any zod version fits. */
interface Schema<Output> {
  parse(given: unknown): Output
  safeParse(given: unknown): { success: true; data: Output } | { success: false; data?: never; error: Error }
}

/**
 * A provider of node lists, such as DNS or Consul. `look` throws a `RollcallError` if the lookup fails. An empty `complete` observation means
 * that the lookup succeeded and there are no nodes.
 *
 * @example
 * const hosts: Source<{ hosts: string[] }> = {
 *   options: z.object({ hosts: z.array(z.string()) }), // from zod/mini
 *   async look({ hosts }, { source, now }) {
 *     const members = hosts.map((host) => ({ node: `app@${host}`, status: 'up' as const }))
 *     return { source, at: now(), outcome: 'complete', members }
 *   },
 * }
 */
export interface Source<Options> {
  options: Schema<Options>
  /** Queries the source once. */
  look?(options: Options, context: SourceContext): Promise<Observation>
  /** Gives a stream of observations. The stream ends only with `context.signal`. */
  watch?(options: Options, context: SourceContext): AsyncIterable<Observation>
  /** How far apart the observations of a watch may be, in ms, if that is longer than the interval. @default the interval */
  periodMs?: number
  /** How long one query listens to a source that has no `look`, in ms. Without it the query ends at the first observation. */
  listenMs?(options: Options): number
  /**
   * Tells others that this node leaves the cluster. From then on a running watch of this source does not announce the node as up.
   * It is not called when a watch merely ends. It has 2 s, and the node leaves even if it fails.
   */
  leave?(options: Options, context: SourceContext): Promise<void>
}

/** Chooses the `fetch` for a source with these options. Throws `config` if they have a `caFile` and the host has no files. */
export function fetchFor(
  { caFile }: { readonly caFile?: unknown },
  { fetch, fetchTrusting }: Pick<SourceContext, 'fetch' | 'fetchTrusting'>,
  path: string,
): typeof fetch {
  if (typeof caFile !== 'string') return fetch
  if (fetchTrusting !== undefined) return fetchTrusting(caFile)
  throw new RollcallError('config', `${path}: caFile is not supported, because this host has no file system`)
}

/**
 * Queries a source once. An error becomes a `failed` observation, so that a failure never looks like an empty list.
 *
 * @example
 * const context = { source: 'hosts', signal: AbortSignal.timeout(5_000), now: Date.now, log: console, fetch }
 * const observation = await observe(hosts, { hosts: ['10.0.0.5'] }, context)
 * if (observation.outcome === 'failed') console.error(observation.error.message)
 */
export async function observe<Options>(
  source: Source<Options>,
  options: Options,
  context: SourceContext,
): Promise<Observation> {
  if (source.look === undefined) throw new TypeError(`Source ${context.source} has no look(). It can only be watched.`)
  try {
    return await source.look(options, context)
  } catch (error) {
    return { source: context.source, at: context.now(), outcome: 'failed', error: describeError(error) }
  }
}

/** A loader for each of these kinds of source, so that a map that lacks a new kind does not compile. */
export type LoadersOf<Kind extends string> = Readonly<Record<Kind, () => Promise<Source<unknown>>>>
