// Every host runs its sources through this wrapper, so that no source has to think about what a server, a program or a library repeats in its
// errors. A source has three ways to pass on text: the messages of its observations, what it throws, and its log. From there the text reaches logs,
// state files, plans and the responses of a discovery function.
import type { Observation } from '../../core/model/member.ts'
import { redact, secretsOf, tokensIn } from '../../core/schema/redact.ts'
import { EVENT_SINK, type EventLog } from '../../runtime/emit-event.ts'
import type { LogLevel } from '../../runtime/log.ts'
import type { Source, SourceContext } from '../source.ts'

/** The context of a wrapped source. */
export interface RedactingContext extends SourceContext {
  /** Takes the headers of a request that is not sent with `fetch` of this context, to hide their tokens too. */
  readonly noteTokens?: (headers: object) => void
}

/** Returns the source without the secrets of `options` in its texts, and without the last token that it sent, which may come from a file or an API. */
export function withRedaction(source: Source<unknown>, options: unknown): Source<unknown> {
  const configured = secretsOf(options)
  let sent: readonly string[] = []
  const hide = <Value>(value: Value) => redact(value, [...configured, ...sent])

  async function hidingErrors<Result>(call: () => Promise<Result>): Promise<Result> {
    try {
      return await call()
    } catch (error) {
      throw hide(error)
    }
  }

  /** A user's source may return anything, and is validated later. */
  function hideIn(observation: Observation): Observation {
    const texts = Object.entries(observation ?? {}).filter(([key]) => /^(error|reason|notices)$/.test(key))
    return texts.length === 0 ? observation : { ...observation, ...hide(Object.fromEntries(texts)) }
  }

  function noteTokens(headers: object | undefined): void {
    const tokens = tokensIn(headers)
    if (tokens.length > 0) sent = tokens
  }

  function redactingLog(log: EventLog): EventLog {
    const at = (level: LogLevel) => (fields: object, message: string) => log[level](hide(fields), hide(message))
    const levels = { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
    return { ...levels, [EVENT_SINK]: (event, message) => log[EVENT_SINK]?.(hide(event), hide(message)) }
  }

  function contextOf(context: SourceContext): RedactingContext {
    const { fetch: send, log } = context
    const noting: typeof fetch = (target, init) => {
      noteTokens(init?.headers)
      return send(target, init)
    }
    // Keep the properties of `fetch`: on Node.js it tells which proxy it uses.
    return { ...context, log: redactingLog(log), fetch: Object.assign(noting, send), noteTokens }
  }

  // A user's source may be an instance of a class, so its methods are called on it.
  const [look, watch, leave] = [source.look?.bind(source), source.watch?.bind(source), source.leave?.bind(source)]
  return {
    options: source.options,
    ...(source.periodMs !== undefined && { periodMs: source.periodMs }),
    ...(source.listenMs && { listenMs: source.listenMs.bind(source) }),
    ...(look && { look: async (given, context) => hideIn(await hidingErrors(() => look(given, contextOf(context)))) }),
    ...(leave && { leave: (given, context) => hidingErrors(() => leave(given, contextOf(context))) }),
    ...(watch && {
      async *watch(given, context) {
        try {
          for await (const observation of watch(given, contextOf(context))) yield hideIn(observation)
        } catch (error) {
          throw hide(error)
        }
      },
    }),
  }
}
