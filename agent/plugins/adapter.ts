// Runs a `SourcePlugin` as a `Source`: it builds the plugin's context, and checks its results. A user's plugin and a
// built-in differ only in their `Containment`. An error of the user's code is that plugin's failure (custom.ts), and an
// error of a built-in stays a bug in rollcall.
import * as z from 'zod/mini'
import { type Clock, systemClock } from '../../runtime/clock.ts'
import { createPluginLog } from '../../runtime/emit-event.ts'
import type { RedactingContext } from '../../sources/shared/redacted-source.ts'
import type { Source, SourceContext } from '../../sources/source.ts'
import type { PluginContext, SourcePlugin } from './plugin.ts'
import { createRequest } from './request.ts'
import { checkResult } from './result.ts'
import type { PluginScope } from './scope.ts'

/** How a plugin's code is called, and what becomes of its errors. */
export interface Containment extends Pick<PluginScope, 'run' | 'call'> {
  /** Called before each `look`, `watch` and `leave`. */
  readonly onCall: (context: SourceContext) => void
  /** Returns the error to throw for one that the plugin threw. */
  readonly explain: (error: unknown, context: SourceContext) => unknown
}

/** The options of {@link adaptPlugin}. */
export interface AdapterOptions<Options> {
  /** The options for every call. @default those of the call, which the config's schema has checked */
  readonly fixed?: { readonly options: Options }
  /** @default none, for a built-in */
  readonly containment?: Containment
  /** For the timeouts of `request`. @default systemClock */
  readonly clock?: Clock | undefined
}

const NO_CONTAINMENT: Containment = {
  run: (work) => work(),
  call: async (work) => await work(),
  onCall: () => undefined,
  explain: (error) => error,
}

/** Creates the source that runs a plugin. */
export function adaptPlugin<Options>(
  plugin: SourcePlugin<Options>,
  { fixed, containment = NO_CONTAINMENT, clock = systemClock }: AdapterOptions<Options> = {},
): Source<unknown> {
  const { run, call, explain } = containment
  const optionsOf = (given: unknown) => (fixed === undefined ? (given as Options) : fixed.options)
  const { periodMs } = plugin
  const listenMs = plugin.listenMs?.bind(plugin)

  /** Gives the plugin a signal of its own, so that its listeners run in its scope. `end` aborts it too. */
  function enter(outer: RedactingContext): { context: PluginContext; end: () => void } {
    containment.onCall(outer)
    const own = new AbortController()
    const end = () => {
      outer.signal.removeEventListener('abort', end)
      run(() => own.abort(outer.signal.reason))
    }
    outer.signal.addEventListener('abort', end)
    if (outer.signal.aborted) end()
    const { noteTokens: _private, ...shared } = outer
    const request = createRequest({ ...outer, signal: own.signal }, clock)
    return { context: { ...shared, signal: own.signal, log: createPluginLog(outer.log), request }, end }
  }

  async function within<Result>(
    outer: SourceContext,
    work: (context: PluginContext) => Promise<Result>,
  ): Promise<Result> {
    const { context, end } = enter(outer)
    try {
      return await work(context)
    } catch (error) {
      throw explain(error, context)
    } finally {
      end()
    }
  }

  async function* resultsOf(options: Options, context: PluginContext): AsyncGenerator<unknown, void> {
    yield* plugin.watch?.(options, context) ?? []
  }

  return {
    options: z.unknown(),
    ...(periodMs !== undefined && { periodMs }),
    ...(listenMs !== undefined && { listenMs: (given) => run(() => listenMs(optionsOf(given))) }),
    ...(plugin.look !== undefined && {
      look: (given, outer) =>
        within(outer, async (context) => {
          // The list may be as old as the start of the lookup.
          const at = context.now()
          const result = await call(() => plugin.look?.(optionsOf(given), context), context.signal)
          return checkResult(result, { source: context.source, at })
        }),
    }),
    ...(plugin.watch !== undefined && {
      async *watch(given, outer) {
        const { context, end } = enter(outer)
        const results = resultsOf(optionsOf(given), context)
        try {
          for (;;) {
            const next = await call(() => results.next(), context.signal)
            if (next.done) return
            yield checkResult(next.value, { source: context.source, at: context.now() })
          }
        } catch (error) {
          // `fetch` and the timers of Node.js throw at an abort. That is the normal end of a watch, and its last
          // result still counts.
          if (!context.signal.aborted) throw explain(error, context)
        } finally {
          end()
          // It is not awaited, because a plugin that has failed may never continue. An error of its cleanup
          // changes nothing.
          run(() => results.return()).catch(() => undefined)
        }
      },
    }),
    ...(plugin.leave !== undefined && {
      // Not with `call`: an earlier unhandled error must not keep the plugin from announcing the leave.
      leave: (given, outer) =>
        within(outer, (context) => run(async () => void (await plugin.leave?.(optionsOf(given), context)))),
    }),
  }
}
