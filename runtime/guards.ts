// Guards the logger, the clock and the callbacks that a program passes in. rollcall calls them from background work,
// where an error would crash the process, often only at the first outage.
import { printable } from '../core/common/excerpt.ts'
import { type Clock, systemClock } from './clock.ts'
import { EVENT_SINK, type EventLog } from './emit-event.ts'
import type { Log } from './log.ts'

type Methods = Record<string, (...values: unknown[]) => unknown>

const CONSOLE: Log = { debug() {}, info: print, warn: print, error: print }

/** Returns a log that never throws. The console gets the lines that `given` fails to take, except for `debug`. */
export function guardLog(given: EventLog): Log {
  const log = withFallback(given, CONSOLE, { option: 'log', substitute: 'the console' })
  // A logger that is a Proxy may return a method for any key, but only an agent's own log has a sink for events.
  const sink = EVENT_SINK in Object(given) ? given[EVENT_SINK] : undefined
  return Object.defineProperty(log, EVENT_SINK, { value: sink })
}

/** Returns a clock that never throws or rejects. Without `given`, it is the system's. */
export function guardClock(given: Clock | undefined): Clock {
  return given ? withFallback(given, systemClock, { option: 'clock', substitute: 'the system clock' }) : systemClock
}

/** Calls a program's function from background work, and logs its error with this message. Never rejects. */
export async function logFailure(work: () => unknown, log: Log, message: string): Promise<void> {
  try {
    await work()
  } catch (err) {
    log.error({ err }, message)
  }
}

function withFallback<Given extends object>(
  given: Given,
  standard: Given,
  { option, substitute }: { option: string; substitute: string },
): Given {
  let hasWarned = false

  function warnOnce(problem: string, fields: object = {}): void {
    if (!hasWarned) print(fields, `the ${option} option ${problem}, so rollcall uses ${substitute} for such calls`)
    hasWarned = true
  }

  function call(name: string, values: unknown[]): unknown {
    function fallBack(err: unknown): unknown {
      warnOnce(`failed in ${name}()`, { err })
      return (standard as Methods)[name]?.(...values)
    }
    try {
      const result = (given as Methods)[name]!(...values) as Partial<Promise<unknown>> | undefined
      // Under Jest, a promise may come from another realm, so `instanceof` would miss it.
      return typeof result?.catch === 'function' ? result.catch(fallBack) : result
    } catch (err) {
      return fallBack(err)
    }
  }

  const names = Object.keys(standard)
  const missing = names.filter((name) => typeof (given as Methods)[name] !== 'function')
  if (missing.length > 0) warnOnce(`lacks ${missing.join('(), ')}()`)
  const methods = names.map((name) => [name, (...values: unknown[]) => call(name, values)])
  // The other members stay available, because a custom source may call pino's `child`.
  return Object.setPrototypeOf(Object.fromEntries(methods), Object(given))
}

/** A custom source may log anything. */
function print(fields: unknown, message: unknown): void {
  const details = Object.keys(fields ?? {}).length > 0 ? [fields] : []
  // oxlint-disable-next-line no-console -- a program without a working logger must still learn of a fault
  console.warn('rollcall:', printable(String(message)), ...details)
}
