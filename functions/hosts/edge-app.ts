import type { Hono } from 'hono'
import { RollcallError } from '../../core/common/error.ts'
import { parseFunctionConfig } from '../../core/config/function-config.ts'
import { type AppOptions, createApp } from '../api/app.ts'
import { type Bindings } from '../api/context.ts'
import { createConsoleLog } from '../../runtime/console-log.ts'
import { problem } from '../http/problem.ts'

/** The environment of an edge host: variables and secrets by name. */
export type Env = Record<string, unknown>

/** The options of {@link createEdgeApp}. */
export interface EdgeOptions
  extends Pick<
    AppOptions,
    'loaders' | 'stores' | 'transports' | 'freshWaitMs' | 'longPoll' | 'ownerOf' | 'routes' | 'compress' | 'basePath'
  > {
  /** The schemas of the source kinds that the config may use. @default the kinds that every host supports */
  sources?: Parameters<typeof parseFunctionConfig>[2]
  /** Finds the warnings of a valid config, as it is written. The Worker has none, to keep its bundle small. @default none */
  warningsOf?: (raw: unknown) => AppOptions['warnings']
}

/**
 * Makes the app of an edge host from the JSON in `ROLLCALL_CONFIG`. An invalid config does not stop such a host. Every call then gets
 * 503 `config`, and the log has the reason.
 */
export function createEdgeApp(
  env: Env,
  { sources, warningsOf, ...options }: EdgeOptions,
): Hono<{ Bindings: Bindings }> {
  try {
    const origin = { file: 'ROLLCALL_CONFIG', env }
    const raw = read(env.ROLLCALL_CONFIG)
    const { log, ...config } = parseFunctionConfig(raw, origin, sources)
    return createApp({
      ...options,
      ...config,
      warnings: warningsOf?.(raw),
      logsFigures: true,
      log: createConsoleLog(log.level),
    })
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error
    const log = createConsoleLog('error')
    log.error({ code: error.code }, error.message)
    return createApp({ ...options, topologies: {}, log, guard: refuse })
  }
}

function read(text: unknown): unknown {
  try {
    // A file that Windows saved begins with a mark.
    return JSON.parse((text as string).trim())
  } catch (cause) {
    // The message leaves out the parser's error, because it quotes the text, which may contain a secret.
    const got = text === undefined ? 'no such variable' : 'something that does not parse'
    const message = `[config] expected the config as JSON in ROLLCALL_CONFIG, got ${got}`
    throw new RollcallError('config', message, { cause })
  }
}

function refuse(): never {
  const sentence = "a valid ROLLCALL_CONFIG, got an invalid one: the function's log has the reason"
  throw problem('config', sentence)
}
