// The package entry `rollcall/agent/lambda`: the controller as a handler of AWS Lambda, for a schedule.
import { createConsoleLog } from '../runtime/console-log.ts'
import { readConfigVariable } from './config/from-env.ts'
import type { Discovery } from './run/discover.ts'
import { parseScheduledConfig } from './config/scheduled.ts'
import { LONGEST_ROUND_MS, runRound } from './once.ts'

/** Runs one round, whatever the event is. Gives the connected nodes, and the failures that did not keep the mesh from forming. */
export type ScheduledHandler = (event?: unknown, context?: { getRemainingTimeInMillis(): number }) => Promise<Discovery>

// The rest of the time is for closing the connections, and for saying who is missing. At its timeout, Lambda says nothing of that.
const SHARE_OF_TIME = 0.8

/**
 * Makes the handler that connects all listed nodes to each other, with the config in `ROLLCALL_CONFIG` of `env`. Rejects with `config` for a mistake
 * in it. A call fails with `not_formed` if a node that runs stays outside. It closes its own connections, because Lambda stops the process between
 * two calls.
 */
export async function createHandler(env: Readonly<Record<string, unknown>> = process.env): Promise<ScheduledHandler> {
  const origin = { file: 'ROLLCALL_CONFIG', env }
  const config = parseScheduledConfig(readConfigVariable(origin), origin)
  const log = createConsoleLog(config.log.level)
  return (_event, context) => {
    const leftMs = context?.getRemainingTimeInMillis() ?? Infinity
    return runRound(config, { log, timeoutMs: Math.min(LONGEST_ROUND_MS, Math.floor(leftMs * SHARE_OF_TIME)) })
  }
}
