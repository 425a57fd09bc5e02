// The package entry `rollcall/agent/lambda`: the controller as an AWS Lambda handler that runs on a schedule.
import { createConsoleLog } from '../runtime/console-log.ts'
import { readConfigVariable } from '../core/config/from-env.ts'
import type { Discovery } from './run/discover.ts'
import { parseScheduledConfig } from './config/scheduled.ts'
import { MAX_ROUND_MS, runRound } from './once.ts'

/** Runs one round, whatever the event is. Returns the connected nodes, and the failures that did not keep the cluster from forming. */
export type ScheduledHandler = (event?: unknown, context?: { getRemainingTimeInMillis(): number }) => Promise<Discovery>

// The rest of the time is for closing the connections and reporting the missing nodes. If Lambda's own timeout hits first, neither happens.
const SHARE_OF_TIME = 0.8

/**
 * Creates the handler that connects all listed nodes to each other, with the config in `ROLLCALL_CONFIG` of `env`.
 * Rejects with `config` if that is invalid. An invocation fails with `not_formed` if a running node could not be
 * connected, or if it has logged an error. Each invocation closes its own connections, because Lambda freezes the
 * process between two of them.
 *
 * @example
 * import { createHandler } from 'rollcall/agent/lambda'
 *
 * export const handler = await createHandler()
 */
export async function createHandler(env: Readonly<Record<string, unknown>> = process.env): Promise<ScheduledHandler> {
  const origin = { file: 'ROLLCALL_CONFIG', env }
  const config = parseScheduledConfig(readConfigVariable(origin), origin)
  const log = createConsoleLog(config.log.level)
  return (_event, context) => {
    const remainingMs = context?.getRemainingTimeInMillis() ?? Infinity
    return runRound(config, { log, timeoutMs: Math.min(MAX_ROUND_MS, Math.floor(remainingMs * SHARE_OF_TIME)) })
  }
}
