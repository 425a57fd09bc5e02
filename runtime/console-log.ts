import { printableJson } from '../core/common/excerpt.ts'
import { LOG_LEVELS } from '../core/config/function-config.ts'
import type { Log, LogLevel } from './log.ts'

/**
 * Creates a log that writes JSON lines to the console, where function hosts collect them. It drops lines below `minLevel`. The host
 * takes the level from the console method: https://docs.aws.amazon.com/lambda/latest/dg/nodejs-logging.html
 */
export function createConsoleLog(minLevel: (typeof LOG_LEVELS)[number]): Log {
  const write = (level: LogLevel) => {
    if (LOG_LEVELS.indexOf(level) < LOG_LEVELS.indexOf(minLevel)) return () => undefined
    return (fields: object, message: string) => {
      const line = JSON.stringify({ time: new Date(), severity: level, level, message, ...fields }, errorsAsText)
      // oxlint-disable-next-line no-console -- this log is the only place that uses it
      console[level](printableJson(line))
    }
  }
  return { debug: write('debug'), info: write('info'), warn: write('warn'), error: write('error') }
}

function errorsAsText(_key: string, value: unknown): unknown {
  return value instanceof Error ? stackOf(value) : value
}

/** The stack of an error, with those of its causes. */
function stackOf({ stack, cause }: Error): string | undefined {
  return cause instanceof Error ? `${stack}\ncaused by ${stackOf(cause)}` : stack
}
