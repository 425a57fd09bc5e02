// Polling for sources without a watch. `createLookup` wraps `Source.look` in a deadline and validation, and `poll`
// repeats that at the interval.
import { describeError, RollcallError } from '../../core/common/error.ts'
import { excerpt } from '../../core/common/excerpt.ts'
import type { Observation } from '../../core/model/member.ts'
import { observe, type Source, type SourceContext } from '../source.ts'
import type { Clock } from '../../runtime/clock.ts'
import { jitter } from '../../core/common/backoff.ts'
import { asksToWait, failureWaitMs } from './rate-limit.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'

/** Queries a source once. It never throws: an error becomes a `failed` observation. */
export type LookupFunction = (signal: AbortSignal) => Promise<Observation>

/** What each lookup of a source gets, and its deadline. */
export interface LookupOptions {
  options: unknown
  context: Omit<SourceContext, 'signal'>
  clock: Clock
  /** The deadline of a lookup, in ms. It holds even if the source ignores its signal. */
  timeoutMs: number
}

// A TTL of 0 means two lookups a second. Ten nodes with libcluster make as many.
const SHORTEST_TTL_MS = 500

/**
 * Wraps a source's `look` in a deadline. A source that ignores its signal fails with `timeout`. Such a lookup may never
 * end, so it does not hold back the next one.
 */
export function createLookup(
  source: Source<unknown>,
  { options, context, clock, timeoutMs }: LookupOptions,
): LookupFunction {
  const name = context.source

  async function run(signal: AbortSignal): Promise<Observation> {
    return requireObservation(await observe(source, options, { ...context, signal }), name)
  }

  return async (signal) => {
    try {
      return await withDeadline(run, { ms: timeoutMs, signal, clock, expected: `a response from source ${name}` })
    } catch (error) {
      return { source: name, at: clock.now(), outcome: 'failed', error: describeError(error) }
    }
  }
}

/** Checks what a source returned, because users write sources too. Throws `bad_observation` if it is not an observation. */
export function requireObservation(given: unknown, source: string): Observation {
  const { outcome, at, members, error, reason = '', code: reasonCode = '' } = (given ?? {}) as Record<string, unknown>
  const { code, message } = (error ?? {}) as Record<string, unknown>
  const isFailure = outcome === 'failed' && typeof code === 'string' && typeof message === 'string'
  const isList = Array.isArray(members)
  const isValid = isFailure
    ? isList || members === undefined
    : isList &&
      (outcome === 'complete' || outcome === 'partial') &&
      typeof reason === 'string' &&
      typeof reasonCode === 'string'
  if (isValid && Number.isFinite(at)) return given as Observation
  const isMap = typeof given === 'object' && given !== null && !Array.isArray(given)
  const got = isMap ? `at: ${excerpt(at)}, outcome: ${excerpt(outcome)}` : excerpt(given)
  const advice = "Return { source, at, outcome: 'complete', members }. See docs/guides/plugins.md."
  throw new RollcallError('bad_observation', `Source ${source} returned an invalid observation (${got}). ${advice}`)
}

/** The polling interval, and the signal that ends polling. */
export interface PollOptions {
  /** From the start of one lookup to the start of the next, in ms; 0 means never. */
  intervalMs: number
  /** The shortest TTL in the last lookup, in ms. If it ends before the interval, the next lookup is made then. @default none */
  ttlMs?: () => number
  signal: AbortSignal
  clock: Clock
}

/**
 * Polls a source: at once, and then every 0.8 to 1.0 of the interval. A failing source is polled as often, unless its
 * server asks for a wait: see {@link failureWaitMs}.
 */
export async function* poll(look: LookupFunction, options: PollOptions): AsyncGenerator<Observation> {
  const { intervalMs, ttlMs = () => Infinity, signal, clock } = options
  if (intervalMs === 0) await clock.sleep(Infinity, signal)
  let failures = 0
  while (!signal.aborted) {
    const startedAt = clock.now()
    const observation = await look(signal)
    if (signal.aborted) return
    // A failure with members comes from a healthy function whose own source fails. The function is queried at the normal interval.
    failures = observation.outcome === 'failed' && observation.members === undefined ? failures + 1 : 0
    const waitMs =
      observation.outcome === 'failed' && failures > 0
        ? failureWaitMs(observation.error, { failures: failures - 1, intervalMs, clock })
        : Math.min(jitter(intervalMs, clock), Math.max(SHORTEST_TTL_MS, ttlMs()))
    yield observation
    // A wait that the server asks for counts from its response.
    const isRequested = observation.outcome === 'failed' && asksToWait(observation.error)
    // The wait must not grow when the clock is set back, nor vanish after a slow lookup.
    const elapsedMs = isRequested ? 0 : Math.max(0, clock.now() - startedAt)
    await clock.sleep(Math.max(waitMs - elapsedMs, waitMs / 10), signal)
  }
}
