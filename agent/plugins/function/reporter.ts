// Decides when a node's agent sends its report (core/health/report.ts) to the discovery function. A registered node
// sends it with each renewal, so at rest it needs no further request. Any other node sends a plan request that asks for
// no plan, once a minute. Both send a changed report ahead of time, at most every 5 s.
import { type CallerOptions, createCaller, topologyUrl } from '../../../clients/typescript/caller.ts'
import { jitter } from '../../../core/common/backoff.ts'
import { describeError } from '../../../core/common/error.ts'
import { type HealthReport, isAtRest, REPORT_INTERVAL_MS } from '../../../core/health/report.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import type { LeaseKeeper } from '../../../clients/typescript/lease.ts'

/** Sends the reports of one node to one topology. No call rejects. */
export interface Reporter {
  /** Returns the current report for a renewal, and notes it as sent. */
  take(): HealthReport | undefined
  sendIfDue(signal: AbortSignal): Promise<void>
  /** Sends what is due until `signal`. */
  keep(signal: AbortSignal): Promise<void>
}

interface ReporterOptions {
  readonly self: NodeName
  readonly read: () => HealthReport | undefined
  /** Undefined if the node does not register. */
  readonly keeper: LeaseKeeper | undefined
  readonly client: CallerOptions & { url: string; topology: string }
  readonly clock: Clock
  readonly log: Log
}

// The function counts the report of a plan request for 90 s.
const REFRESH_MS = 55_000
// The pause after a refusal. A token seldom gains a scope while the agent runs.
const FORBIDDEN_MS = 3_600_000

/** The last report that was sent, and when it was first and last sent. */
export interface SentReport {
  readonly report: HealthReport | undefined
  readonly since: number
  readonly at: number
}

/**
 * Whether a report is worth a request of its own. One that shows a fault is repeated twice, because the function counts
 * a fault only when reports from both ends show it for some seconds.
 */
export function isNews(report: HealthReport, sent: SentReport): boolean {
  if (isAtRest(sent.report, report)) return false
  return !isSame(report, sent.report) || Math.abs(sent.at - sent.since) < 2 * REPORT_INTERVAL_MS
}

function isSame(first: HealthReport | undefined, second: HealthReport | undefined): boolean {
  return JSON.stringify(first) === JSON.stringify(second)
}

/** Creates a reporter. It sends nothing before the first call. */
export function createReporter({ self, read, keeper, client, clock, log }: ReporterOptions): Reporter {
  const call = createCaller(client)
  let sent: SentReport = { report: undefined, since: -Infinity, at: -Infinity }
  // When the last plan request was sent. The report in a refused registration has not arrived.
  let plannedAt = -Infinity
  let pause = { at: 0, ms: 0 }
  const msSince = (at: number) => Math.abs(clock.now() - at)

  function noteSent(report: HealthReport | undefined): void {
    const at = clock.now()
    sent = { report, since: isSame(report, sent.report) ? sent.since : at, at }
  }

  function take(): HealthReport | undefined {
    const report = read()
    if (!keeper?.isRefused()) noteSent(report)
    return report && { ...report, sentAt: clock.now() }
  }

  async function sendIfDue(signal: AbortSignal): Promise<void> {
    const report = read()
    if (report?.expected === undefined) return
    const isKnown = !isNews(report, sent)
    if (keeper?.isRefused() === false) return isKnown ? undefined : await keeper.renewEarly(signal)
    if ((isKnown && msSince(plannedAt) < REFRESH_MS) || msSince(pause.at) < pause.ms) return
    noteSent(report)
    plannedAt = sent.at
    await sendInPlanRequest(report, signal)
  }

  async function sendInPlanRequest(report: HealthReport, signal: AbortSignal): Promise<void> {
    const body = JSON.stringify({ self, connected: [], report: { ...report, sentAt: clock.now() } })
    const request = { method: 'POST', path: `${topologyUrl(client)}/plan`, headers: { Prefer: 'return=minimal' }, body }
    try {
      await call(request, { signal })
    } catch (error) {
      const { code, message, retryAfterMs = 0 } = describeError(error)
      sent = { ...sent, report: undefined }
      const isForbidden = code.endsWith('_forbidden')
      pause = { at: clock.now(), ms: isForbidden ? FORBIDDEN_MS : retryAfterMs }
      if (isForbidden) log.info({}, `the discovery function will not show this node's health: ${message}`)
      // The lookups report a function that is down.
      else log.debug({ code }, `cannot send this node's report: ${message}`)
    }
  }

  return {
    take,
    sendIfDue,
    async keep(signal) {
      while (!signal.aborted) {
        const remainingMs = REPORT_INTERVAL_MS - msSince(sent.at)
        await clock.sleep(remainingMs > 0 ? remainingMs : jitter(REPORT_INTERVAL_MS, clock), signal)
        if (!signal.aborted && msSince(sent.at) >= REPORT_INTERVAL_MS) await sendIfDue(signal)
      }
    },
  }
}
