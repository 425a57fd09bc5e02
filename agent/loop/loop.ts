// The reconcile loop, as in a Kubernetes controller. Each round lists the connections and has reconciler.ts compare them with the wanted ones. A
// round only starts dials and disconnects and never waits for them, so a peer that hangs delays no other. Every change wakes the loop: an
// observation, a dial that ends, a connection that comes or goes.
//
// The other files in this directory are the parts that a round uses. Each owns its state and takes its clock as an argument, so the simulator runs
// the real loop.
import type { Config } from '../../core/config/config.ts'
import { type Clock, yieldToLoop } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import type { DialOutcome } from './dialler.ts'
import type { LoopParts, Reconciler } from './reconciler.ts'

/** Decides when the rounds run. */
export interface ReconcileLoop {
  /** Runs rounds until the signal aborts. */
  run(reconciler: Reconciler, parts: LoopParts): Promise<void>
  /** Requests a round. Requests that arrive together share one. */
  readonly wake: () => void
  /** Resolves at the end of the next round. */
  readonly nextRound: () => Promise<void>
  /** Resolves the callers of `nextRound` once the loop has ended. */
  releaseWaiters(): void
}

// At most 50 plans a second: the many changes of a mesh that forms or falls apart then need only a few plans.
const ROUND_SPACING_MS = 20
// The agent lists the connections this often if no source has an interval.
const LIST_INTERVAL_MS = 60_000
// The wait after a round that asks for the next one in the past. Without it, such a fault would use a whole CPU.
const OVERDUE_MS = 1_000

/** Creates the loop of one agent. It lists the connections at least at the shortest polling interval of the config. */
export function createLoop(
  config: Config,
  { clock, signal, log }: { clock: Clock; signal: AbortSignal; log: Log },
): ReconcileLoop {
  const intervals = Object.values(config.topologies).flatMap(({ intervalMs }) => (intervalMs > 0 ? [intervalMs] : []))
  const listIntervalMs = intervals.length > 0 ? Math.min(...intervals) : LIST_INTERVAL_MS
  let wakeUp = new AbortController()
  let round = Promise.withResolvers<void>()
  let wasOverdue = false

  /** Returns when the next round is due. A round does everything that is due at its start, so an earlier time is a fault. */
  function checkDueAt(dueAt: number, startedAt: number): number {
    // NaN is overdue too.
    const isOverdue = !(dueAt > startedAt)
    if (isOverdue && !wasOverdue) {
      const message =
        'The next round is due in the past, so the agent waits 1 s between rounds. This is a bug in rollcall, or in a custom plan function.'
      log.warn({ code: 'internal', overdueMs: startedAt - dueAt }, message)
    }
    wasOverdue = isOverdue
    return isOverdue ? clock.now() + OVERDUE_MS : dueAt
  }

  return {
    wake: () => wakeUp.abort(),
    nextRound: () => round.promise,
    releaseWaiters: () => round.resolve(),

    async run(reconciler, parts) {
      const { dialler, connections } = parts
      // They accumulate while no plan can be made.
      const outcomes: DialOutcome[] = []
      while (!signal.aborted) {
        // Changes that arrive together share one round. Changes during a round wake the next one.
        await yieldToLoop()
        wakeUp = new AbortController()
        // Take the outcomes before listing the connections: if a successful dial is not in the list, its connection was lost again.
        outcomes.push(...dialler.takeOutcomes())
        const report = await connections.refresh()
        const startedAt = clock.now()
        // Make no plan if the connections cannot be listed: an unknown list is not an empty list.
        if (report === undefined) reconciler.skip(parts)
        const plannedAt = report === undefined ? Infinity : reconciler.reconcile(report, outcomes.splice(0), parts)
        const dueAt = checkDueAt(Math.min(plannedAt, connections.retryAt()), startedAt)
        round.resolve()
        round = Promise.withResolvers()
        await clock.sleep(ROUND_SPACING_MS, signal)
        const nextAt = Math.min(dueAt, clock.now() + listIntervalMs)
        if (!signal.aborted) await clock.sleep(nextAt - clock.now(), wakeUp.signal)
      }
    },
  }
}
