// For hosts that freeze the process between requests, such as AWS Lambda. A query runs only while a request is open,
// so requests wait longer here. A query that outlasts the wait is frozen, and continues with the next request. By then
// its timers have expired, and its connection may be gone.
//
// Invariants:
// - Only the time in which the process runs counts toward a query's limit, so a hanging source still reaches it.
// - A network error after a freeze says nothing about the source. The lookup is repeated.
// - A response that arrives after a freeze is dated from before it.
import { describeError } from '../../core/common/error.ts'
import type { Observation } from '../../core/model/member.ts'
import { systemClock } from '../../runtime/clock.ts'
import { waitAtMost, withDeadline } from '../../runtime/with-timeout.ts'
import type { FreezingHost } from '../api/app-options.ts'
import type { CachedSource, RunLookup } from '../cache/cached-source.ts'
import { DEADLINE_MS, FRESH_WAIT_MS, untilServable, type WaitForSources } from '../cache/deadline.ts'

// Running time is counted in timers of this length. A freeze, however long, ends only one of them.
const TICK_MS = 100
// If the clock is this far ahead of the running time, the process was frozen. A false alarm only repeats a lookup.
const FROZEN_MS = 1_000
// The errors that a freeze can cause.
const NETWORK_ERROR = /^(dns_)?(timeout|unreachable)$/
// The `timeout` of these sources is only a deadline. That of `dns` also spaces its retries, so it must stay.
const HAS_PLAIN_TIMEOUT = new Set(['http', 'ec2', 'cloudmap'])
// After a full wait in vain, requests wait only briefly for this long. Waiting delays plans, and the host bills it.
const BRIEF_WAITS_MS = 10_000

/** Creates the parts of an app that differ on such a host. `now` is the app's clock. */
export function createFreezingHost(now: () => number = Date.now): FreezingHost {
  return { waitForSources: createWait(now), runLookup: createRunLookup(now) }
}

function createWait(now: () => number): WaitForSources {
  const gaveUpAt = new WeakMap<readonly CachedSource[], number>()

  return async (sources, { waitUntil, spentMs = 0, isStarting }) => {
    const running = new Set<CachedSource>()
    const queries = sources.flatMap((source) => {
      const query = source.due(waitUntil)
      if (query === undefined) return []
      running.add(source)
      return query.finally(() => running.delete(source))
    })
    if (queries.length === 0) return

    const hasGivenUp = Math.abs(now() - (gaveUpAt.get(sources) ?? -Infinity)) < BRIEF_WAITS_MS
    // The last response of a source that is being queried may be hours old, so it is only a last resort.
    const isUsable = (source: CachedSource) =>
      source.answer() !== undefined && (!running.has(source) || hasGivenUp || source.last()?.outcome === 'failed')
    const isBrief = isStarting || hasGivenUp
    const ready = isBrief ? untilServable(queries, FRESH_WAIT_MS, () => sources.some(isUsable)) : Promise.all(queries)
    await waitAtMost<unknown>(DEADLINE_MS - spentMs, ready)
    if (!isBrief && running.size > 0) gaveUpAt.set(sources, now())
  }
}

function createRunLookup(now: () => number): RunLookup {
  return (look, deadline, { id, kind, options }) => {
    // The source's own timer would expire during each freeze, so a lookup that needs two requests could never end.
    const needsNoTimer = HAS_PLAIN_TIMEOUT.has(kind) && Number(options.timeout) > DEADLINE_MS
    const given = needsNoTimer ? { ...options, timeout: Infinity } : options
    let ranMs = 0

    async function sleep(ms: number, signal: AbortSignal): Promise<void> {
      for (; ranMs < ms && !signal.aborted; ranMs += TICK_MS) await systemClock.sleep(TICK_MS, signal)
    }

    function failure(error: unknown): Observation {
      return { source: id, at: now(), outcome: 'failed', error: describeError(error) }
    }

    async function attempt(signal: AbortSignal): Promise<Observation> {
      const startedAt = now()
      const ranBeforeMs = ranMs
      const observation = await look(signal, given).catch(failure)
      const frozenMs = now() - startedAt - (ranMs - ranBeforeMs)
      if (frozenMs < FROZEN_MS || signal.aborted) return observation
      if (observation.outcome !== 'failed') return { ...observation, at: Math.min(observation.at, startedAt) }
      return NETWORK_ERROR.test(observation.error.code) ? await attempt(signal) : observation
    }

    return withDeadline(attempt, { ...deadline, clock: { ...systemClock, sleep } })
  }
}
