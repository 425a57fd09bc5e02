import { dirname } from 'node:path'
import { createLog } from '../../agent/loop/log.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { Config } from '../../core/config/config.ts'
import { serve as listen } from '../../functions/node.ts'
import type { Log, LogLevel } from '../../runtime/log.ts'
import { batchedStderr } from '../shared/batched-stderr.ts'
import { type CommonOptions, logLevelOf, open } from '../shared/load-config.ts'
import { untilSignal } from '../shared/signal.ts'

/** Serves the function until SIGINT or SIGTERM. Prints requests to try. */
export async function serve(given: CommonOptions & { port: string; host: string }): Promise<number> {
  const port = Number(given.port)
  if (!/^\d+$/.test(given.port) || port > 65_535) {
    throw new RollcallError('usage', `[serve] expected --port from 0 to 65535, got ${JSON.stringify(given.port)}`)
  }
  const { config, log: own } = await open(given)
  const log = process.stderr.isTTY ? own : createServerLog(logLevelOf(given, config))
  const served = await listen({ config, log, port, host: given.host, folder: dirname(given.config) })
  process.stdout.write(invitation(served.url, Object.keys(config.topologies), Array.isArray(config.auth)))
  await untilSignal(log)
  await served.close()
  return 0
}

/**
 * The log for a file or a pipe. It adds the fields that the lines of every host have. `level` and `msg` stay as they are, because filters of
 * users read them.
 */
function createServerLog(least: Config['log']['level']): Log {
  const stderr = batchedStderr()
  const log = createLog(least, stderr)
  const at = (severity: LogLevel) => (fields: object, message: string) => {
    log[severity]({ severity, message, ...fields }, message)
    // Only the lines of requests wait for a batch. Scripts wait for the others, such as the one with the URL.
    if (message !== 'request') stderr.flush()
  }
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
}

function invitation(url: string, topologies: readonly string[], wantsToken: boolean): string {
  const curl = wantsToken ? 'curl -H "Authorization: Bearer $ROLLCALL_TOKEN"' : 'curl'
  const members = topologies.slice(0, 3).map((topology) => `/v1/topologies/${encodeURIComponent(topology)}/members`)
  const lines = ['/v1/topologies', ...members].map((path) => `  ${curl} ${url}${path}\n`)
  return `rollcall listens on ${url}. Try:\n${lines.join('')}`
}
