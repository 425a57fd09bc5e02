// The package entry `rollcall/agent/worker`: the controller as a Cloudflare Worker with a Cron Trigger.
//
// A socket or a timer of a Worker belongs to the invocation that made it, and invocations can overlap in one isolate. So each call builds all of
// its own, and this module keeps nothing between two calls.
import { createConsoleLog } from '../runtime/console-log.ts'
import { readWorkerConfig } from './cloudflare/config.ts'
import { networkOf } from './cloudflare/network-binding.ts'
import { createSocketOpener } from './cloudflare/sockets.ts'
import { workerSourceOf } from './cloudflare/sources.ts'
import { LONGEST_ROUND_MS, runRound } from './once.ts'

/**
 * The `scheduled` handler of a Worker. It connects all listed nodes to each other in one round, with the config in the variable `ROLLCALL_CONFIG`,
 * and reaches them through the VPC Network binding `NETWORK`. Rejects with `config` for a mistake in either, and with `not_formed` if a node that
 * runs stays outside.
 *
 * @example
 * export default { scheduled }
 */
export async function scheduled(_event: unknown, env: object): Promise<void> {
  const bindings: Readonly<Record<string, unknown>> = { ...env }
  const config = readWorkerConfig(bindings)
  const openSocket = createSocketOpener(networkOf(bindings))
  await runRound(config, {
    log: createConsoleLog(config.log.level),
    timeoutMs: LONGEST_ROUND_MS,
    openSocket,
    loadSource: async (source) => workerSourceOf(source)(openSocket),
  })
}
