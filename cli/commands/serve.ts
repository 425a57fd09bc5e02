// `rollcall serve`: runs the discovery function of functions/node.ts as a process.
import { dirname } from 'node:path'
import { createLog } from '../../agent/run/log.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { Config } from '../../core/config/config.ts'
import { serve as listen } from '../../functions/node.ts'
import type { Log, LogLevel } from '../../runtime/log.ts'
import { batchedStderr } from '../shared/batched-stderr.ts'
import { type CommonOptions, logLevelOf, loadConfig } from '../shared/load-config.ts'
import { untilSignal } from '../shared/own-process.ts'

/** Serves until SIGINT or SIGTERM. Prints example requests. */
export async function serve(options: CommonOptions & { port: string; host: string }): Promise<number> {
  const port = Number(options.port)
  if (!/^\d+$/.test(options.port) || port > 65_535) {
    throw new RollcallError('usage', `Invalid --port ${JSON.stringify(options.port)}. Use an integer from 0 to 65535.`)
  }
  const { config, log: own } = await loadConfig(options)
  const log = process.stderr.isTTY ? own : createServerLog(logLevelOf(options, config))
  const server = await listen({ config, log, port, host: options.host, folder: dirname(options.config) })
  process.stdout.write(startupText(server.url, Object.keys(config.topologies), Array.isArray(config.auth)))
  await untilSignal(log)
  await server.close()
  return 0
}

/**
 * The log for a file or a pipe. It adds `severity` and `message`, which the function logs on every host. `level` and `msg` stay too, because users'
 * log filters read them.
 */
function createServerLog(minLevel: Config['log']['level']): Log {
  const stderr = batchedStderr()
  const log = createLog(minLevel, stderr)
  const at = (severity: LogLevel) => (fields: object, message: string) => {
    log[severity]({ severity, message, ...fields }, message)
    // Only request lines are batched. Scripts wait for the others, such as the one with the URL.
    if (message !== 'request') stderr.flush()
  }
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
}

function startupText(url: string, topologies: readonly string[], wantsToken: boolean): string {
  const curl = wantsToken ? 'curl -H "Authorization: Bearer $ROLLCALL_TOKEN"' : 'curl'
  const members = topologies.slice(0, 3).map((topology) => `/v1/topologies/${encodeURIComponent(topology)}/members`)
  const lines = ['/v1/topologies', ...members].map((path) => `  ${curl} ${url}${path}\n`)
  return `rollcall listens on ${url}. Try:\n${lines.join('')}  rollcall status --url ${url}\n`
}
