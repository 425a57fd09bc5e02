import { RollcallError } from '../../core/common/error.ts'
import type { Observation } from '../../core/model/member.ts'
import type { Source, SourceContext } from '../../sources/source.ts'

/**
 * Adapts a passive source (`watch` only) to the function, which only queries. It watches from the first query until `ending` aborts, and each
 * query returns the latest observation.
 */
export function createListeningSource(source: Source<unknown>, ending: AbortSignal): Source<unknown> {
  let latest: Observation | undefined
  let first = Promise.withResolvers<void>()
  let listening: Promise<void> | undefined

  async function listen(options: unknown, context: SourceContext): Promise<void> {
    try {
      for await (const observation of source.watch?.(options, { ...context, signal: ending }) ?? []) {
        latest = observation
        first.resolve()
      }
    } finally {
      latest = listening = undefined
      first = Promise.withResolvers()
    }
  }

  return {
    options: source.options,
    async look(options, context) {
      if (listening === undefined) {
        listening = listen(options, context)
        listening.catch((err: unknown) => context.log.error({ source: context.source, err }, 'source watch failed'))
      }
      if (latest === undefined) await Promise.race([first.promise, listening])
      if (latest !== undefined) return latest
      const message = `Source ${context.source} stopped listening before it reported any node. See the log.`
      throw new RollcallError('watch_ended', message)
    },
  }
}
