// Checks the logger and the clock that a program passes in, and contains the errors of its logger and callbacks.
// rollcall calls them from background work, where an error would crash the process, often only at the first outage.
import { RollcallError } from '../core/common/error.ts'
import { printable } from '../core/common/excerpt.ts'
import { type Clock, systemClock } from './clock.ts'
import { EVENT_SINK, type EventLog } from './emit-event.ts'
import type { Log, LogLevel } from './log.ts'

/** Prints every line but those of `debug`, for a program without a working logger. */
export const CONSOLE_LOG: Log = { debug() {}, info: print, warn: print, error: print }

/**
 * Returns a log that never throws: the console gets the lines that `given` fails to take. Throws `config` if `given`
 * lacks a method.
 */
export function guardLog(given: EventLog): Log {
  requireMethods('log', given, ['debug', 'info', 'warn', 'error'])
  let hasFailed = false

  async function write(level: LogLevel, fields: object, message: string): Promise<void> {
    try {
      // oxlint-disable-next-line typescript/await-thenable -- a logger may be asynchronous, and reject
      await given[level](fields, message)
    } catch (err) {
      if (!hasFailed) print({ err }, `the log option failed in ${level}(), so rollcall prints such lines here`)
      hasFailed = true
      CONSOLE_LOG[level](fields, message)
    }
  }

  const at = (level: LogLevel) => (fields: object, message: string) => void write(level, fields, message)
  // A logger that is a Proxy may return a method for any key, but only an agent's own log has a sink for events.
  const sink = EVENT_SINK in given && { [EVENT_SINK]: given[EVENT_SINK] }
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error'), ...sink }
}

/** Returns the program's clock, or without one the system's. Throws `config` if it lacks a method. */
export function requireClock(given: Clock | undefined): Clock {
  const clock = given ?? systemClock
  requireMethods('clock', clock, ['now', 'random', 'sleep'])
  return clock
}

/** Calls a program's function from background work, and logs its error with this message. Never rejects. */
export async function logFailure(work: () => unknown, log: Log, message: string): Promise<void> {
  try {
    await work()
  } catch (err) {
    log.error({ err }, message)
  }
}

function requireMethods<Given>(option: string, given: Given, names: readonly (keyof Given & string)[]): void {
  const missing = names.filter((name) => typeof given[name] !== 'function')
  if (missing.length === 0) return
  const advice = `Pass an object with the methods ${names.join(', ')}, or omit the option.`
  throw new RollcallError('config', `The ${option} option lacks ${missing.join('(), ')}(). ${advice}`)
}

/** A custom source may log anything. */
function print(fields: { err?: unknown } | undefined, message: unknown): void {
  const details = fields?.err === undefined ? [] : [fields.err]
  // oxlint-disable-next-line no-console -- a program without a working logger must still learn of a fault
  console.warn('rollcall:', printable(String(message)), ...details)
}
