// Reads `leave`, `periodMs` and `listenMs` of a plugin. Before 0.4.0 these names meant nothing to the agent, so a
// plugin may use them for something else. A member that does not fit is ignored with a warning, and is never an error.
import { excerpt } from '../../core/common/excerpt.ts'
import type { PluginContext, SourcePlugin } from './plugin.ts'

/** The members that fit, bound to the plugin. */
export interface Hooks<Options> {
  readonly leave: ((options: Options, context: PluginContext) => unknown) | undefined
  readonly periodMs: number | undefined
  /** Returns undefined if the plugin's function gives no duration. */
  readonly listenMs: ((options: Options) => number | undefined) | undefined
  /** Returns each warning once. */
  readonly takeWarnings: () => string[]
}

/** Reads the optional members of a plugin. */
export function readHooks<Options>(plugin: SourcePlugin<Options>): Hooks<Options> {
  const warnings: string[] = []
  const ignored = new Set<string>()

  function ignore(name: string, problem: string): undefined {
    if (ignored.has(name)) return
    ignored.add(name)
    warnings.push(
      `ignoring the plugin's ${name}, because ${problem}: correct it, or rename it if it has another purpose`,
    )
  }

  /** A getter may depend on state that the plugin sets only in its first lookup. */
  function read(name: 'leave' | 'listenMs' | 'periodMs'): unknown {
    try {
      return plugin[name]
    } catch (error) {
      return ignore(name, `it threw ${excerpt(String(error))}`)
    }
  }

  function method(name: 'leave' | 'listenMs'): ((...given: unknown[]) => unknown) | undefined {
    const member = read(name)
    if (typeof member === 'function') return member.bind(plugin)
    return member === undefined ? undefined : ignore(name, 'it is not a function')
  }

  function duration(name: string, value: unknown): number | undefined {
    if (typeof value === 'number' && value > 0 && value < Infinity) return value
    return ignore(name, `${excerpt(value)} is not a positive number of milliseconds`)
  }

  const ownPeriodMs = read('periodMs')
  const ownListenMs = method('listenMs')

  function listenMs(options: Options): number | undefined {
    try {
      return duration('listenMs', ownListenMs?.(options))
    } catch (error) {
      return ignore('listenMs', `it threw ${excerpt(String(error))}`)
    }
  }

  return {
    leave: method('leave'),
    periodMs: ownPeriodMs === undefined ? undefined : duration('periodMs', ownPeriodMs),
    listenMs: ownListenMs && listenMs,
    takeWarnings: () => warnings.splice(0),
  }
}
