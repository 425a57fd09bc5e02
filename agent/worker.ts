// The package entry `rollcall/agent/worker`: the controller as a Cloudflare Worker with a Cron Trigger.
//
// A socket or a timer of a Worker belongs to the invocation that made it, and invocations can overlap in one isolate. So each invocation creates
// its own, and this module keeps none between two of them.
import { createConsoleLog } from '../runtime/console-log.ts'
import { readWorkerConfig } from './cloudflare/config.ts'
import { createSocketOpener, networkOf } from './cloudflare/sockets.ts'
import { workerSourceOf } from './cloudflare/sources.ts'
import { MAX_ROUND_MS, runRound } from './once.ts'

// Until when a round of this isolate may be running, in ms since the Unix epoch. A flag would stay set if the platform cancelled that call.
let busyUntil = 0

/**
 * The `scheduled` handler of a Worker. It connects all listed nodes to each other in one round, with the config in the
 * variable `ROLLCALL_CONFIG`, and reaches them through the VPC Network binding `NETWORK`. Rejects with `config` if
 * either is invalid, and with `not_formed` if a running node could not be connected, or the round has logged an error.
 *
 * @example
 * import { scheduled } from 'rollcall/agent/worker'
 *
 * export default { scheduled }
 */
export async function scheduled(_event: unknown, env: object): Promise<void> {
  const bindings: Readonly<Record<string, unknown>> = { ...env }
  const config = readWorkerConfig(bindings)
  const openSocket = createSocketOpener(networkOf(bindings))
  const log = createConsoleLog(config.log.level)
  // Two simultaneous handshakes with one name can make a node close one of them, which looks like a refusal of that name.
  if (Date.now() < busyUntil) return log.info({}, 'round skipped: an earlier one is still running')
  busyUntil = Date.now() + MAX_ROUND_MS
  try {
    await runRound(config, {
      log,
      timeoutMs: MAX_ROUND_MS,
      openSocket,
      loadSource: async (source) => workerSourceOf(source)(openSocket),
    })
  } finally {
    busyUntil = 0
  }
}
