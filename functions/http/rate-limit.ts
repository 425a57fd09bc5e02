// Keeps one caller from starving the others: a token bucket for each API token, and a fair queue for requests that take much CPU time. Both are
// local to one instance of the function.
import type { AuthEntry, Config } from '../../core/config/config.ts'
import type { Authenticate } from './auth.ts'
import { nextTurn } from '../../runtime/with-timeout.ts'
import { problem } from './problem.ts'

/** A limit for calls: at most `burst` at once, and `perSecond` on average. */
interface Rate {
  readonly burst: number
  readonly perSecond: number
}

/**
 * The rate limit of a token. All agents of a topology may share one token. By default a topology has up to 10,000
 * members, and after a restart of the function all their agents may call at once. Each agent polls every 5 s and renews
 * its lease every 10 s: together 3,000 calls a second.
 */
export const CALLER: Rate = { burst: 10_000, perSecond: 5_000 }
/**
 * All callers without a valid token share one limit, because a caller can invent any number of tokens. The limit is
 * high enough for a deployment with a wrong token, which must get 401 and not 429.
 */
export const UNAUTHENTICATED: Rate = { burst: 1_000, perSecond: 100 }
/** How many large requests of one token may be queued, whatever their size. */
export const MAX_WAITING = 64
/** More may be, up to this total size. The plans of a cluster of hundreds come in waves, and this many take seconds. */
export const MAX_WAITING_BYTES = 24 * 1024 * 1024

/** Waits for a token's turn to parse a large body. */
export type FairQueue = (caller: AuthEntry, bytes: number) => Promise<void>

/**
 * Adds a rate limit for each token to the token check. Each instance of the function counts on its own. Beyond the limit it throws
 * `too_many_requests`. With `auth: none` there is no limit, because all callers look the same.
 */
export function withRateLimit(authenticate: Authenticate, auth: Config['auth'], now: () => number): Authenticate {
  if (!Array.isArray(auth)) return authenticate
  const takeUnauthenticated = createBucket(UNAUTHENTICATED, now)
  const takes = new Map(auth.map((entry) => [entry, createBucket(CALLER, now)]))

  return async (authorization, named) => {
    let caller: AuthEntry
    try {
      caller = await authenticate(authorization, named)
    } catch (error) {
      takeUnauthenticated()
      throw error
    }
    takes.get(caller)?.()
    return caller
  }
}

/** Creates a token bucket. The result takes one token from it, and throws `too_many_requests` if the bucket is empty. */
function createBucket({ burst, perSecond }: Rate, now: () => number): () => void {
  let level = burst
  let filledAt = now()
  return () => {
    const time = now()
    level = Math.min(burst, level + (Math.max(0, time - filledAt) * perSecond) / 1_000)
    filledAt = time
    if (level < 1) {
      throw problem('too_many_requests', `Rate limit of ${perSecond} requests per second exceeded.`, 1_000)
    }
    level--
  }
}

/**
 * Creates a fair queue for work that takes milliseconds of CPU time. The result resolves when the caller may proceed.
 * Each caller gets one slot per iteration of the event loop, so other callers wait for at most one of its requests.
 * Throws `too_many_requests` if the caller's queue is full.
 */
export function createFairQueue(): FairQueue {
  const queues = new Map<AuthEntry, { length: number; bytes: number; last: Promise<void> }>()
  return async (caller, bytes) => {
    const queue = queues.get(caller) ?? { length: 0, bytes: 0, last: Promise.resolve() }
    queues.set(caller, queue)
    if (queue.length >= MAX_WAITING && queue.bytes + bytes > MAX_WAITING_BYTES) {
      throw problem('too_many_requests', `${queue.length} large requests are queued for this token.`, 1_000)
    }
    queue.length++
    queue.bytes += bytes
    queue.last = queue.last.then(nextTurn)
    await queue.last
    queue.length--
    queue.bytes -= bytes
  }
}
