// `rollcall serve`: runs the discovery function of functions/hosts/node/ as a process.
import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { parseWholeConfig } from '../../agent/config/read.ts'
import { createLog } from '../../agent/run/log.ts'
import { describeError, RollcallError } from '../../core/common/error.ts'
import type { Config } from '../../core/config/config.ts'
import { type ReloadableServer, startServer } from '../../functions/hosts/node/server.ts'
import type { Log, LogLevel } from '../../runtime/log.ts'
import { batchedStderr } from '../terminal/batched-stderr.ts'
import { reloadAtHangup } from '../terminal/hangup.ts'
import { type CommonOptions, logLevelOf } from '../project/load-config.ts'
import { ownCommand } from '../terminal/own-command.ts'
import { untilSignal } from '../terminal/own-process.ts'
import { describeConfigElsewhere, readCommandConfig } from '../project/read-config.ts'

type MinLevel = Config['log']['level']

/** Serves until SIGINT or SIGTERM, and reloads the config at SIGHUP. Prints example requests. */
export async function serve(options: CommonOptions & { port: string; host: string }): Promise<number> {
  const port = Number(options.port)
  if (!/^\d+$/.test(options.port) || port > 65_535) {
    throw new RollcallError('usage', `Invalid --port ${JSON.stringify(options.port)}. Use an integer from 0 to 65535.`)
  }
  // In a mass start or drain, V8 otherwise lets the heap grow to four times the live data before it collects.
  setFlagsFromString('--heap-growing-percent=30')
  requireConfigFile(options.config)
  const config = await readConfig(options.config)
  const log = createServerLog(logLevelOf(options, config))
  const starting = Promise.withResolvers<ReloadableServer>()
  let reloading: Promise<void> = Promise.resolve()
  let isStopping = false

  async function reload(): Promise<void> {
    const running = await starting.promise
    try {
      const next = await readConfig(options.config)
      if (isStopping) return
      running.reload(next)
      log.setLevel(logLevelOf(options, next))
      log.info({ type: 'reloaded' }, 'config reloaded')
    } catch (error) {
      const { code, message } = describeError(error)
      log.warn({ type: 'reload_failed', code }, `config not reloaded, keeping the previous one: ${message}`)
    }
  }

  reloadAtHangup(() => {
    // One at a time, so that an older version of the file never replaces a newer one.
    reloading = reloading.then(reload)
  }, log)
  const server = await startServer({ config, log, port, host: options.host, folder: dirname(options.config) })
  starting.resolve(server)
  process.stdout.write(startupText(server.url, Object.keys(config.topologies), Array.isArray(config.auth)))
  await untilSignal(log)
  isStopping = true
  await server.close()
  return 0
}

/** The other commands advise a plain `init`, which writes an agent's config. */
function requireConfigFile(file: string): void {
  if (existsSync(file)) return
  const advice = `Run ${ownCommand()} init serve to write one, or pass --config <file>.`
  throw new RollcallError('config', describeConfigElsewhere(file) ?? `Config file not found: ${file}. ${advice}`)
}

async function readConfig(file: string): Promise<Config> {
  return parseWholeConfig(await readCommandConfig(file), { file, env: process.env })
}

/** The log on stderr, with a level that a reload can change. */
function createServerLog(firstLevel: MinLevel): Log & { setLevel(minLevel: MinLevel): void } {
  const stderr = batchedStderr()

  function create(minLevel: MinLevel): Log {
    // This also keeps a closed stderr from ending the process.
    const plain = createLog(minLevel)
    return process.stderr.isTTY ? plain : createBatchedLog(minLevel, stderr)
  }

  let log = create(firstLevel)
  const at = (level: LogLevel) => (fields: object, message: string) => log[level](fields, message)
  return {
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
    setLevel(minLevel) {
      log = create(minLevel)
    },
  }
}

/**
 * The log for a file or a pipe. It adds `severity` and `message`, which the function logs on every host. `level` and `msg` stay too, because users'
 * log filters read them.
 */
function createBatchedLog(minLevel: MinLevel, stderr: ReturnType<typeof batchedStderr>): Log {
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
  return `rollcall listens on ${url}. Try:\n${lines.join('')}  ${ownCommand()} status --url ${url}\n`
}
