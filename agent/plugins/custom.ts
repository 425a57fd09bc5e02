// Adapts a user's plugin to the `Source` interface of the built-in sources: it checks the plugin's options, its results and its errors.
import { dirname } from 'node:path'
import * as z from 'zod/mini'
import type { SourceConfig } from '../../core/config/config.ts'
import { configError, explainIssues, valueAt } from '../../core/schema/errors.ts'
import { AnyCodeError, RollcallError } from '../../core/common/error.ts'
import { excerpt } from '../../core/common/excerpt.ts'
import { locatedError } from '../../core/config/text/error-position.ts'
import { type Observation, up } from '../../core/model/member.ts'
import { parseTyped } from '../../core/config/text/coerce.ts'
import { redact, secretsOf } from '../../core/schema/redact.ts'
import { readEntries } from '../../core/sources/entries.ts'
import type { Source, SourceContext } from '../../sources/source.ts'
import { requireObservation } from '../../sources/shared/poll.ts'
import { importPlugin, reasonOf } from './import-plugin.ts'
import type { SourcePlugin } from './plugin.ts'

// Codes are for programs: `api_down` is one, and a code of the system (`ECONNREFUSED`) is not.
const CODE = /^[a-z][a-z0-9_]*$/

/**
 * Loads a plugin from a file or an npm package, both resolved from the config's directory. Throws `config` if the module is missing, has no
 * plugin, or the plugin refuses its options.
 */
export async function loadCustomSource(config: SourceConfig): Promise<Source<unknown>> {
  const { where = { file: 'rollcall.yaml', path: ['source', config.id] } } = config
  try {
    return await openSource(config, where)
  } catch (error) {
    throw locatedError(error, where.raw, { file: where.file, env: {} })
  }
}

async function openSource(
  { kind, options: given }: SourceConfig,
  where: NonNullable<SourceConfig['where']>,
): Promise<Source<unknown>> {
  const fail = (sentence: string) => configError(where.file, where.path, sentence)
  const plugin = await importPlugin(kind, dirname(where.file), fail)
  const options = parseOptions(plugin, given, where)
  return {
    options: z.unknown(),
    ...(plugin.look !== undefined && {
      async look(_given, context) {
        // The list may be as old as the start of the lookup.
        const at = context.now()
        try {
          return checkResult(await plugin.look?.(options, context), { source: context.source, at })
        } catch (error) {
          throw explainPluginError(error, context)
        }
      },
    }),
    ...(plugin.watch !== undefined && {
      async *watch(_given, context) {
        try {
          for await (const result of plugin.watch?.(options, context) ?? []) {
            yield checkResult(result, { source: context.source, at: context.now() })
          }
        } catch (error) {
          // `fetch` and the timers of Node.js throw at an abort. That is the normal end of a watch, and its last result still counts.
          if (!context.signal.aborted) throw explainPluginError(error, context)
        }
      },
    }),
  }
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

/** Checks the members of a result. An invalid entry is skipped, and makes the result `partial`. */
function checkResult(result: unknown, { source, at }: { source: string; at: number }): Observation {
  const observation = requireObservation(asObservation(result, source, at), source)
  const { members, warning } = readEntries(observation.members ?? [])
  if (observation.outcome === 'failed') {
    return observation.members === undefined ? observation : { ...observation, members }
  }
  if (warning === undefined) {
    const isEmpty = observation.outcome === 'complete' && members.length === 0
    return { ...(isEmpty && { reason: 'the plugin lists no node' }), ...observation, members }
  }
  if (members.length === 0) {
    throw new RollcallError('bad_observation', `Plugin ${source} returned no valid node: ${warning}`)
  }
  return { source, at: observation.at, outcome: 'partial', members, reason: warning }
}

function asObservation(result: unknown, source: string, at: number): unknown {
  if (Array.isArray(result)) return { source, at, outcome: 'complete', members: Array.from(result, asMember) }
  if (typeof result === 'object' && result !== null && 'outcome' in result) return withoutNotices(result)
  const advice = 'Return an array of node names or members, or an observation. See docs/guides/plugins.md.'
  throw new RollcallError('bad_observation', `Plugin ${source} returned ${excerpt(result)}. ${advice}`)
}

/** The notices of a plugin follow from its `reason`. A field of that name is its own data, and would not be checked. */
function withoutNotices({ notices: _own, ...observation }: object & { notices?: unknown }): object {
  return observation
}

function asMember(entry: unknown): unknown {
  if (typeof entry === 'string') return up(entry)
  if (typeof entry !== 'object' || entry === null || !('node' in entry)) return entry
  return { ...entry, status: (entry as { status?: unknown }).status ?? 'up' }
}

/** Creates a `RollcallError` of what the user's code threw. After an abort the error is about the abort, and stays as it is. */
function explainPluginError(error: unknown, { source, signal }: SourceContext): unknown {
  if (error instanceof RollcallError || signal.aborted) return error
  const { code } = (error ?? {}) as { code?: unknown }
  const known = typeof code === 'string' && CODE.test(code) ? code : 'source_threw'
  const message = `Plugin ${source} failed: ${reasonOf(error)}`
  return new AnyCodeError(known, message, { cause: error })
}
