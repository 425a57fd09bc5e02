import { RollcallError } from '../../core/common/error.ts'
import type { Observation } from '../../core/model/member.ts'
import type { Source, SourceContext } from '../../sources/source.ts'

/**
 * Makes a source that only listens answer the queries of a function. It listens from the first query until `ending`, and each query gives
 * what it has heard last.
 */
export function createListeningSource(source: Source<unknown>, ending: AbortSignal): Source<unknown> {
  let heard: Observation | undefined
  let first = Promise.withResolvers<void>()
  let listening: Promise<void> | undefined

  async function listen(options: unknown, context: SourceContext): Promise<void> {
    try {
      for await (const observation of source.watch?.(options, { ...context, signal: ending }) ?? []) {
        heard = observation
        first.resolve()
      }
    } finally {
      heard = listening = undefined
      first = Promise.withResolvers()
    }
  }

  return {
    options: source.options,
    async look(options, context) {
      if (listening === undefined) {
        listening = listen(options, context)
        listening.catch((err: unknown) => context.log.error({ source: context.source, err }, 'the source ended'))
      }
      if (heard === undefined) await Promise.race([first.promise, listening])
      if (heard !== undefined) return heard
      const message = `[${context.source}] expected to hear of a node, got the end of the stream: look at the log`
      throw new RollcallError('watch_ended', message)
    },
  }
}
