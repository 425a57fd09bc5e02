import type { SourceConfig, TopologyConfig } from '../../core/config/config.ts'
import { describeError, RollcallError } from '../../core/common/error.ts'
import {
  type Member,
  type MemberUpdate,
  memberNamed,
  mergeMembers,
  type Observation,
  withMember,
} from '../../core/model/member.ts'
import { ownEntry } from '../../core/plan/state.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import { fetchFor, type Source, type SourceContext } from '../../sources/source.ts'

/** Loads a source, by its kind. A host has a loader for each kind that it can query. */
export type SourceLoaders = Readonly<Record<string, () => Promise<Source<unknown>>>>

/** The options of {@link createCachedSource}. */
export interface CachedSourceOptions {
  /** The topology's name. */
  topology: string
  config: TopologyConfig
  loaders: SourceLoaders
  /** The clock, the log and the network for the source. Each query adds its own id and signal. */
  context: Omit<SourceContext, 'source' | 'self' | 'signal'>
  /** Called after each query. */
  changed: () => void
}

/**
 * One source with its last answer. It runs one query at a time, and at most one per interval. Each query has its own timeout, which
 * does not depend on the callers that wait for it.
 */
export interface CachedSource {
  /** The source's id. */
  readonly id: string
  /** How long a query may take, in ms. */
  readonly limitMs: number
  /** Starts a query if one is due. Gives the running query, or undefined while the last answer is fresh. */
  due(waitUntil?: (ask: Promise<void>) => void): Promise<void> | undefined
  /** Puts a member that was just written into the last answer. To query the source for each would cost as much as all members. */
  put(written: Written): void
  /** The members that were written since the last successful query began. The response keeps its date, so a plan would not notice them. */
  updates?(): MemberUpdate[]
  /** Lets the next call of `due` start a query, also while another one runs. */
  expire(): void
  /** The last observation; undefined before the first one. */
  last(): Observation | undefined
  /** The last answer; undefined if there is none, or if the source is failing and the answer is older than `stale`. */
  answer(): Answer | undefined
  /** Whether the source has ever answered. */
  hasAnswered(): boolean
  /** The time of the query for the last answer, however old it is. */
  answeredAt(): number | undefined
  /** Since when the answers list a node: Infinity if the last one does not, and -Infinity if the first one did already. */
  listedSince(node: string): number
  /** How long until the next query may start, in ms. */
  retryAfterMs(): number
}

/** A member that was written to the origin of a source, and what the source's outcome is since. */
export type Written = { readonly member: Member } & (
  | { readonly outcome: 'complete' }
  | { readonly outcome: 'partial'; readonly reason: string }
)

/** The members that a source listed, sorted by name. `at` is the time of the query, in ms since the Unix epoch. */
export interface Answer {
  readonly at: number
  readonly members: readonly Member[]
}

// `interval: never` means on demand: callers within the same second share one query.
const ON_DEMAND_TTL_MS = 1_000
// For a source without the option `timeout`. A client waits as long for the function.
const ASK_TIMEOUT_MS = 5_000
// The source's own timeout must fire first, because its message is more precise.
const ASK_SLACK_MS = 1_000

/** Makes the cache of one source. The first call of `due` starts the first query. Throws `config` if this host cannot query the source. */
export function createCachedSource(
  source: SourceConfig,
  { topology, config, loaders, context: given, changed }: CachedSourceOptions,
): CachedSource {
  const { id, kind, options } = source
  const { now, log } = given
  const path = `topologies.${topology}: source ${id}`
  const load = loaderOf(source, loaders, path)
  const context = { ...given, fetch: fetchFor(options, given, path) }
  const ttlMs = config.intervalMs === 0 ? ON_DEMAND_TTL_MS : config.intervalMs
  const timeoutMs = typeof options.timeout === 'number' ? options.timeout : ASK_TIMEOUT_MS
  const limitMs = timeoutMs + ASK_SLACK_MS
  // A source may keep state between two queries, so each cache loads a source of its own.
  let loaded: Source<unknown> | undefined
  let askedAt = -Infinity
  let [turns, noted] = [0, 0]
  let waitMs = ttlMs
  let flight: Promise<void> | undefined
  let last: Observation | undefined
  let answer: Answer | undefined
  // The last write of each node, in order, with the number of the latest query by then. Only the answer to a later query is sure to have it.
  const writes = new Map<string, { turn: number; at: number; written: Written }>()
  const appeared = new Map<string, number>()

  async function look(): Promise<Observation> {
    const expected = `[${kind}] expected an answer from a source that this host can reach`
    try {
      return await withDeadline(lookWith, { ms: limitMs, expected })
    } catch (error) {
      return { source: id, at: now(), outcome: 'failed', error: describeError(error) }
    }
  }

  async function lookWith(signal: AbortSignal): Promise<Observation> {
    loaded ??= await load()
    if (loaded.look === undefined) throw new TypeError(`source ${kind} cannot be asked here`)
    return await loaded.look(options, { ...context, source: id, signal })
  }

  async function ask(time: number): Promise<void> {
    askedAt = time
    const turn = ++turns
    const observation = await look()
    if (turn === turns) flight = undefined
    // A later query may have answered first: this one seemed dead, or it started before a write. Do not overwrite the newer answer.
    if (turn < noted) return
    noted = turn
    note(observation)
    for (const [node, write] of writes) {
      if (write.turn >= turn) include(write.written)
      else if (observation.outcome !== 'failed') writes.delete(node)
    }
    changed()
  }

  function include({ member, ...outcome }: Written): void {
    if (last === undefined || answer === undefined) return
    const members = withMember(answer.members, member)
    answer = { at: answer.at, members }
    if (last.outcome !== 'failed') last = { source: id, at: last.at, members, ...outcome }
  }

  function note(observation: Observation): void {
    const wasFailing = last?.outcome === 'failed'
    last = bounded(observation, config.policy.maxMembers)
    if (last.outcome === 'failed') {
      const { error } = last
      // The wait begins with the answer that asks for it.
      waitMs = Math.max(ttlMs, now() - askedAt + (error.retryAfterMs ?? 0))
      if (!wasFailing) log.warn({ topology, source: id, error }, 'source failed')
    } else {
      const before = answer
      answer = { at: last.at, members: mergeMembers([last.members]) }
      if (before !== undefined) noteAppeared(before, answer)
      waitMs = ttlMs
      if (wasFailing) log.info({ topology, source: id }, 'source answers again')
    }
  }

  function noteAppeared(before: Answer, { at, members }: Answer): void {
    for (const node of appeared.keys()) if (!memberNamed(members, node)) appeared.delete(node)
    for (const { node, id: start } of members) {
      const known = memberNamed(before.members, node)
      if (known === undefined || known.id !== start) appeared.set(node, at)
    }
  }

  return {
    id,
    limitMs,
    last: () => last,
    answer() {
      const isTooOld = last?.outcome === 'failed' && answer !== undefined && now() - answer.at > config.policy.stale
      return isTooOld ? undefined : answer
    },
    hasAnswered: () => answer !== undefined,
    answeredAt: () => answer?.at,
    listedSince: (node) => (memberNamed(answer?.members ?? [], node) ? (appeared.get(node) ?? -Infinity) : Infinity),
    retryAfterMs: () => Math.max(0, askedAt + waitMs - now()),
    put(written) {
      writes.delete(written.member.node)
      writes.set(written.member.node, { turn: turns, at: now(), written })
      include(written)
    },
    updates: () => Array.from(writes.values(), ({ at, written }) => ({ at, member: written.member })),
    expire() {
      askedAt = -Infinity
    },

    due(waitUntil) {
      const time = now()
      const elapsed = time - askedAt
      // Two things must not stop the queries for good: a clock that was set back, and a query that died with the request that started it.
      if (elapsed >= 0 && elapsed < (flight === undefined ? waitMs : limitMs + ASK_SLACK_MS)) return flight
      flight = ask(time)
      waitUntil?.(flight)
      return flight
    },
  }
}

/** Throws `config` if this host can never query the source. That happens at the start, where an operator sees the error. */
function loaderOf(
  { kind, options, takesBasename }: SourceConfig,
  loaders: SourceLoaders,
  path: string,
): SourceLoaders[string] {
  const load = ownEntry(loaders, kind)
  const wrong = (sentence: string) => new RollcallError('config', `[config] ${path}: expected ${sentence}`)
  if (load === undefined)
    throw wrong(`a kind that this host supports (${Object.keys(loaders).join(', ')}), got ${kind}`)
  const { basename } = options
  if (!takesBasename || (typeof basename === 'string' && !basename.includes('*'))) return load
  throw wrong(`basename, got ${basename ? 'a pattern' : 'none'}: a function has no node name to take it from`)
}

function bounded(observation: Observation, maxMembers: number): Observation {
  if (observation.outcome === 'failed' || observation.members.length <= maxMembers) return observation
  const { members, source, at } = observation
  const reason = `it listed ${members.length} members, more than maxMembers ${maxMembers}`
  return { source, at, outcome: 'partial', members: mergeMembers([members]).slice(0, maxMembers), reason }
}
