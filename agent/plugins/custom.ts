// Loads a user's plugin for adapter.ts: it checks the plugin's options, and makes the plugin's errors its own failures.
import { dirname } from 'node:path'
import type * as z from 'zod/mini'
import type { SourceConfig } from '../../core/config/config.ts'
import { configError, explainIssues, valueAt } from '../../core/schema/errors.ts'
import { AnyCodeError, describeError, RollcallError } from '../../core/common/error.ts'
import { joinMessages } from '../../core/common/excerpt.ts'
import { locatedError } from '../../core/config/text/error-position.ts'
import { parseTyped } from '../../core/config/text/coerce.ts'
import { redact, secretsOf } from '../../core/schema/redact.ts'
import type { Log } from '../../runtime/log.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import type { Source, SourceContext } from '../../sources/source.ts'
import { adaptPlugin, type Containment } from './adapter.ts'
import { checkListenMs, importPlugin, reasonOf } from './import-plugin.ts'
import type { SourcePlugin } from './plugin.ts'
import { createPluginScope } from './scope.ts'

// Codes are for programs: `api_down` is one, and a code of the system (`ECONNREFUSED`) is not.
const CODE = /^[a-z][a-z0-9_]*$/
// As long as a lookup may take.
const LOAD_TIMEOUT_MS = 30_000
const UNHANDLED_ADVICE = "Listen for 'error' on its connections, and await its promises."

/**
 * Loads a plugin from a file or an npm package, both resolved from the config's directory. Throws `config` if the module is missing, has no
 * plugin, or the plugin refuses its options. The instance ends when `lifetime` aborts.
 */
export async function loadCustomSource(config: SourceConfig, lifetime?: AbortSignal): Promise<Source<unknown>> {
  const { where = { file: 'rollcall.yaml', path: ['source', config.id] } } = config
  try {
    return await openSource(config, where, lifetime)
  } catch (error) {
    throw locatedError(error, where.raw, { file: where.file, env: {} })
  }
}

async function openSource(
  { id, kind, options: given }: SourceConfig,
  where: NonNullable<SourceConfig['where']>,
  lifetime: AbortSignal | undefined,
): Promise<Source<unknown>> {
  const fail = (sentence: string) => configError(where.file, where.path, sentence)
  /** The log of the last call. An error before the first one is reported by that call. */
  let log: Log | undefined
  const scope = createPluginScope((cause) => {
    const message = joinMessages([`Plugin ${id} did not handle an error: ${reasonOf(cause)}`, UNHANDLED_ADVICE])
    log?.error({ source: id, err: cause }, message)
    return new RollcallError('source_threw', message, { cause })
  })
  // The plugin gets a signal of its own, so that its listeners run in its scope.
  const own = new AbortController()
  lifetime?.addEventListener('abort', () => scope.run(() => own.abort()))
  const load = () => scope.run(() => importPlugin(kind, { directory: dirname(where.file), signal: own.signal }, fail))
  const plugin = await withDeadline(load, { ms: LOAD_TIMEOUT_MS, expected: 'the plugin to load' }).catch(
    (error: unknown) => {
      const { code, message } = describeError(error)
      throw code === 'timeout' ? fail(`${message} Connect in look or watch, not in the module or its factory.`) : error
    },
  )
  const options = scope.run(() => parseOptions(plugin, given, where))
  scope.run(() => checkListenMs(plugin, options, fail))
  const containment: Containment = {
    ...scope,
    onCall: (context) => void (log = context.log),
    explain: explainPluginError,
  }
  return adaptPlugin(plugin, { fixed: { options }, containment })
}

function parseOptions(
  { options: schema }: SourcePlugin<unknown>,
  given: Record<string, unknown>,
  { file, path, raw }: NonNullable<SourceConfig['where']>,
): unknown {
  if (schema === undefined) return given
  if (isZod(schema)) {
    const whole = raw ?? path.reduceRight<unknown>((inside, key) => ({ [key]: inside }), given)
    // Messages are the same as for all other options, because zod/mini has none.
    const parsed = parseTyped(schema, { ...given }, valueAt(whole, path))
    if (parsed.success) return parsed.data
    const issues = parsed.error.issues.map((issue) => ({ ...issue, path: [...path, ...issue.path] }))
    throw explainIssues(file, issues, whole)
  }
  try {
    return schema.parse(given)
  } catch (cause) {
    throw configError(file, path, `the plugin rejected its options: ${redact(reasonOf(cause), secretsOf(given))}`)
  }
}

/** Whether it is a schema of zod 4, in its full or its mini form. */
function isZod(schema: object): schema is z.ZodMiniType {
  return '_zod' in schema
}

/** Creates a `RollcallError` of what the user's code threw. After an abort the error is about the abort, and stays as it is. */
function explainPluginError(error: unknown, { source, signal }: SourceContext): unknown {
  if (error instanceof RollcallError || signal.aborted) return error
  const { code, retryAfterMs } = (error ?? {}) as { code?: unknown; retryAfterMs?: unknown }
  const known = typeof code === 'string' && CODE.test(code) ? code : 'source_threw'
  const message = `Plugin ${source} failed: ${reasonOf(error)}`
  // The command is a bundle, so a `RollcallError` that a plugin imports is another class.
  const isWait = Number.isFinite(retryAfterMs) && (error as Error).name === 'RollcallError'
  return new AnyCodeError(known, message, { cause: error, retryAfterMs: isWait ? Number(retryAfterMs) : undefined })
}
