import { AnyCodeError } from '../../../core/common/error.ts'
import type { Member, Observation } from '../../../core/model/member.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { sample } from '../../support/rounds.ts'
import { between } from './random.ts'
import type { Platform } from './platform.ts'

/** A fault of a source. */
export type SourceFault =
  | { kind: 'error' }
  /** It refuses the query and asks for a pause. */
  | { kind: 'throttled'; retryAfterMs: number }
  /** It never answers. */
  | { kind: 'hang' }
  | { kind: 'slow'; extraMs: number }
  /** It answers successfully, with an empty list. */
  | { kind: 'empty' }
  /** It lists only the first `count` nodes, and reports that there are more. */
  | { kind: 'partial'; count: number }
  /** Each response lists `count` random nodes and claims to be complete. `isMost`: no response can list more, as with DNS and its 8 addresses. */
  | { kind: 'sampled'; count: number; isMost?: true }
  /** It repeats its response from the beginning of the fault as a new one. */
  | { kind: 'frozen' }
  /** It repeats its response from the beginning of the fault, with the true age. */
  | { kind: 'stale' }
  /** Two servers disagree: every second response omits these nodes. */
  | { kind: 'flipFlop'; nodes: readonly NodeName[] }
  /** Every response omits these nodes. */
  | { kind: 'omitting'; nodes: readonly NodeName[] }
  /** Every response also has these entries, which may be no node names. */
  | { kind: 'adding'; nodes: readonly string[] }
  /** Every response lists only these nodes, as with a wildcard record or the zone of another cluster. */
  | { kind: 'replacing'; nodes: readonly NodeName[] }
  /** One of two replicas is not updated: every second response is as old as the fault. */
  | { kind: 'replicas' }

export interface SourceOptions {
  /** How old its responses are, for example because of the delay of a watch. */
  lagMs?: number
  /** Its responses pass through caches, which keep each response for `ttlMs`. `each`: one cache for each agent. A number: so many caches, and each query reaches a random one. */
  cache?: { ttlMs: number; resolvers: 'each' | number }
  /** Whether it reports that a node is leaving. DNS cannot. */
  saysLeaving?: boolean
  /** Whether it gives ids, which differ after a restart. DNS does not. */
  givesIds?: boolean
}

/** A source that the agents can query. */
export interface SimulatedSource {
  /** Starts a query of one node. Returns the response, and after how many ms it comes; Infinity: never. */
  ask(asker: NodeName, at: number): { ms: number; answer: () => Observation }
  /** Begins a fault, only for the nodes in `seenBy` if it is given. Returns a function that ends it. */
  begin(fault: SourceFault, seenBy?: readonly NodeName[]): () => void
  /** When its last fault, and the last lookup that the fault has delayed, were over. Infinity during a fault. */
  wellSince(): number
}

const ANSWER_MS = [2, 40] as const
/** When an agent gives up a lookup. A simulated source has no shorter timeout of its own, as the real ones have. */
export const LOOK_TIMEOUT_MS = 30_000
// A server that throttles asks for a backoff, which grows to this.
const THROTTLED_MS = 30_000

/** Creates a source that reads the list of the platform. */
export function createSource(
  id: string,
  { lagMs = 0, cache, saysLeaving = false, givesIds = false }: SourceOptions,
  { platform, random, now }: { platform: Platform; random: () => number; now: () => number },
): SimulatedSource {
  const faults = new Set<{ fault: SourceFault; seenBy: ReadonlySet<NodeName> | undefined; since: number }>()
  const caches = new Map<NodeName | number, { until: number; observation: Observation }>()
  const plain = new Map<readonly Member[], Member[]>()
  let asks = 0
  let wellAt = 0

  /** Returns the platform's list as this source gives it. The same list is always the same array. */
  function listedMembers(ageMs: number): Member[] {
    const members = platform.members(ageMs)
    const known = plain.get(members)
    if (known !== undefined) return known
    const listed = members.flatMap(({ node, status, id: life }): Member[] => {
      if (status === 'leaving' && !saysLeaving) return []
      return [{ node, status, ...(givesIds && life !== undefined && { id: life }) }]
    })
    // Only a few lists are in use at a time, so the cache can be small.
    if (plain.size > 16) plain.clear()
    plain.set(members, listed)
    return listed
  }

  function ask(asker: NodeName, at: number): { ms: number; answer: () => Observation } {
    const turn = asks++
    let ms = between(...ANSWER_MS, random)
    let error: { code: string; retryAfterMs?: number } | undefined
    let members = listedMembers(lagMs)
    let [reason, saidAt]: [string | undefined, number] = [undefined, at]
    let most: number | undefined
    for (const { fault, seenBy, since } of faults) {
      if (seenBy !== undefined && !seenBy.has(asker)) continue
      const ageMs = lagMs + now() - since
      if (fault.kind === 'error') error = { code: 'servfail' }
      if (fault.kind === 'throttled') error = { code: 'throttled', retryAfterMs: fault.retryAfterMs }
      if (fault.kind === 'hang') ms = Infinity
      if (fault.kind === 'slow') ms += fault.extraMs
      if (fault.kind === 'empty') members = []
      if (fault.kind === 'partial') reason = `the first ${fault.count}`
      if (fault.kind === 'partial') members = members.slice(0, fault.count)
      if (fault.kind === 'sampled') members = drawn(members, fault.count)
      if (fault.kind === 'sampled' && fault.isMost) most = fault.count
      if (fault.kind === 'frozen' || fault.kind === 'stale') members = listedMembers(ageMs)
      if (fault.kind === 'replicas' && turn % 2 === 0) members = listedMembers(ageMs)
      if (fault.kind === 'replacing') members = fault.nodes.map((node) => ({ node, status: 'up' as const }))
      if (fault.kind === 'stale') saidAt = at - ageMs
      if (fault.kind === 'omitting' || (fault.kind === 'flipFlop' && turn % 2 === 0)) {
        members = members.filter(({ node }) => !fault.nodes.includes(node))
      }
      if (fault.kind === 'adding')
        members = [...members, ...fault.nodes.map((node) => ({ node, status: 'up' as const }))]
    }
    const askedMs = error?.code === 'throttled' ? Math.max(error.retryAfterMs, THROTTLED_MS) : 0
    const delayMs = Math.min(ms, LOOK_TIMEOUT_MS) + askedMs
    if (faults.size > 0) wellAt = Math.max(wellAt, now() + delayMs)
    return { ms, answer }

    function answer(): Observation {
      if (error !== undefined) {
        const { code, ...rest } = error
        throw new AnyCodeError(code, `[${id}] expected an answer, got ${code}`, rest)
      }
      if (reason !== undefined) return { source: id, at: saidAt, outcome: 'partial', members, reason }
      return { source: id, at: saidAt, outcome: 'complete', members, ...(most !== undefined && { most }) }
    }
  }

  function drawn(members: readonly Member[], count: number): Member[] {
    const names = new Set(
      sample(
        members.map(({ node }) => node),
        count,
        random,
      ),
    )
    return members.filter(({ node }) => names.has(node))
  }

  /** Queries the source through a cache. The cache repeats a response that is still valid, even if the source fails. */
  function askCache(asker: NodeName, at: number): ReturnType<typeof ask> {
    if (cache === undefined) return ask(asker, at)
    const resolver = cache.resolvers === 'each' ? asker : Math.floor(random() * cache.resolvers)
    const known = caches.get(resolver)
    if (known !== undefined && known.until > now()) {
      const holdsMs = known.until - now()
      return { ms: 1, answer: () => ({ ...known.observation, at, holdsMs }) }
    }
    const { ms, answer } = ask(asker, at)
    return {
      ms,
      answer() {
        const observation = { ...answer(), holdsMs: cache.ttlMs }
        caches.set(resolver, { until: now() + cache.ttlMs, observation })
        return observation
      },
    }
  }

  return {
    ask: askCache,
    begin(fault, seenBy) {
      const entry = { fault, seenBy: seenBy && new Set(seenBy), since: now() }
      faults.add(entry)
      return () => {
        faults.delete(entry)
        wellAt = Math.max(wellAt, now())
      }
    },
    wellSince: () => (faults.size > 0 ? Infinity : wellAt),
  }
}
