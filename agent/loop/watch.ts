// The two kinds of stream that feed the loop: the observations of each source, and the connection changes of the driver.
import { describeError } from '../../core/common/error.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import type { Driver } from '../distributions/driver.ts'
import type { OpenSource } from '../plugins/open.ts'
import type { ObservationInbox } from './inbox.ts'
import { supervise } from './supervisor.ts'

/** Delivers the observations of a source until `signal` aborts. A stream that ends counts as a failed lookup, and is opened again. */
export function watchSource(
  source: OpenSource,
  { clock, signal, inbox }: { clock: Clock; signal: AbortSignal; inbox: ObservationInbox },
): Promise<void> {
  return supervise((childSignal) => source.watch(childSignal), {
    name: source.id,
    signal,
    clock,
    silenceMs: source.silenceMs,
    // A source that was told to retry later is silent for that long.
    extraSilenceMs: (observation) => (observation.outcome === 'failed' ? observation.error.retryAfterMs || 0 : 0),
    onItem: (observation) => inbox.deliver(source, observation),
    onEnd(thrown) {
      const error = describeError(thrown)
      void inbox.deliver(source, { source: source.id, at: clock.now(), outcome: 'failed', error })
    },
  })
}

/** Wakes the loop whenever a connection changes, until `signal` aborts. The loop then lists the connections itself. */
export function watchConnections(
  { changes }: Driver,
  { clock, signal, log, wake }: { clock: Clock; signal: AbortSignal; log: Log; wake: () => void },
): Promise<void> {
  return supervise(changes, {
    name: 'distribution',
    signal,
    clock,
    silenceMs: Infinity,
    onItem: wake,
    onEnd(err) {
      log.debug({ err }, 'stream of connection changes ended')
      wake()
    },
  })
}
