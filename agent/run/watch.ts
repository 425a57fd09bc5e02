// The two kinds of stream that feed the loop: the observations of each source, and the connection changes of the driver.
import { describeError } from '../../core/common/error.ts'
import type { Observation } from '../../core/model/member.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import type { Driver } from '../distributions/driver.ts'
import type { OpenSource } from '../plugins/open.ts'
import type { Runner } from './runner.ts'
import { supervise } from './supervisor.ts'

interface WatchContext {
  readonly runner: Runner
  readonly clock: Clock
  readonly signal: AbortSignal
}

/** Hands an observation to the next plan, and resolves after that plan or when the agent stops. */
export async function deliver(runner: Runner, { topology, id }: OpenSource, observation: Observation): Promise<void> {
  const input = { type: 'observation', topology, observation: { ...observation, source: id } } as const
  runner.post(input)
  await runner.until(() => !runner.state.observations.queued.includes(input))
}

/** The watches of a daemon's sources. */
export interface SourceWatches {
  /**
   * Goes on with these sources. The watches of all others end at the loop's next step, and their sources are closed.
   * Only then do the new watches start, because they may need the same ports.
   */
  replace(sources: readonly OpenSource[]): Promise<void>
  /** Resolves when the signal has aborted, and the last watches have ended. */
  readonly ended: Promise<void>
}

/** Watches sources until they are replaced, or until the signal aborts. */
export function watchSources(first: readonly OpenSource[], context: WatchContext): SourceWatches {
  const { promise: ended, resolve } = Promise.withResolvers<void>()
  const watches = new Map<OpenSource, { readonly ending: AbortController; readonly done: Promise<void> }>()

  function start(source: OpenSource): void {
    if (context.signal.aborted || watches.has(source)) return
    const ending = new AbortController()
    watches.set(source, { ending, done: watchSource(source, { ...context, signal: ending.signal }) })
  }

  async function stop(sources: readonly OpenSource[]): Promise<void> {
    const stopping = sources.flatMap((source) => watches.get(source) ?? [])
    for (const { ending } of stopping) ending.abort()
    await Promise.all(stopping.map(({ done }) => done))
    for (const source of sources) watches.delete(source)
  }

  function end(): void {
    resolve(stop([...watches.keys()]))
    // A watch that waits for the state notices its end only at a step.
    context.runner.post({ type: 'changed' })
  }

  for (const source of first) start(source)
  if (context.signal.aborted) end()
  else context.signal.addEventListener('abort', end, { once: true })
  return {
    ended,
    async replace(sources) {
      const replaced = [...watches.keys()].filter((source) => !sources.includes(source))
      await stop(replaced)
      for (const source of replaced) source.close()
      for (const source of sources) start(source)
    },
  }
}

/**
 * Delivers the observations of a source until `signal` aborts. A source that may announce the node runs only while the
 * node does. That loses nothing, because no plan is made without the node.
 */
export async function watchSource(source: OpenSource, context: WatchContext): Promise<void> {
  const { runner, signal } = context
  if (!source.mayAnnounce) return await superviseSource(source, context)
  while (!signal.aborted) {
    await untilNodeRuns(runner, signal)
    if (signal.aborted) return
    const nodeDown = new AbortController()
    const watching = superviseSource(source, { ...context, signal: nodeDown.signal })
    await runner.until(() => signal.aborted || runner.state.connections.isNodeDown === true)
    nodeDown.abort()
    await watching
  }
}

/** Resolves when a list has ended without showing that the node is down, or at the first step after `signal` aborts. */
export function untilNodeRuns(runner: Runner, signal: AbortSignal): Promise<void> {
  return runner.until(() => signal.aborted || runner.state.connections.isNodeDown === false)
}

/** A stream that ends counts as a failed lookup, and is opened again. */
function superviseSource(source: OpenSource, { runner, clock, signal }: WatchContext): Promise<void> {
  return supervise((childSignal) => source.watch(childSignal), {
    name: source.id,
    signal,
    clock,
    silenceMs: source.silenceMs,
    // A source that was told to retry later is silent for that long.
    extraSilenceMs: (observation) => (observation.outcome === 'failed' ? observation.error.retryAfterMs || 0 : 0),
    onItem: (observation) => deliver(runner, source, observation),
    onEnd(thrown) {
      const error = describeError(thrown)
      void deliver(runner, source, { source: source.id, at: clock.now(), outcome: 'failed', error })
    },
  })
}

/** Wakes the loop whenever a connection changes, until `signal` aborts. The loop then lists the connections itself. */
export function watchConnections(
  { driver, log }: { driver: Driver; log: Log },
  { runner, clock, signal }: WatchContext,
): Promise<void> {
  return supervise(driver.changes, {
    name: 'distribution',
    signal,
    clock,
    silenceMs: Infinity,
    onItem: () => runner.post({ type: 'changed' }),
    onEnd(err) {
      log.debug({ err }, 'stream of connection changes ended')
      runner.post({ type: 'changed' })
    },
  })
}
