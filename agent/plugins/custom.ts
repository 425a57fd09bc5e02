import { access } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as z from 'zod/mini'
import type { SourceConfig } from '../../core/config/config.ts'
import { configError, explainIssues, valueAt } from '../../core/schema/errors.ts'
import { AnyCodeError, RollcallError } from '../../core/common/error.ts'
import { excerpt, firstLine } from '../../core/common/excerpt.ts'
import { locatedError } from '../../core/config/text/error-position.ts'
import type { Observation } from '../../core/model/member.ts'
import { parseTyped } from '../../core/config/text/coerce.ts'
import { readEntries } from '../../core/sources/entries.ts'
import type { Source, SourceContext } from '../../sources/source.ts'
import { requireObservation } from '../../sources/shared/poll.ts'

/**
 * A source that a user writes. The file exports it, as default or as `source`, or exports a function that returns it. The function
 * is called once for each source in the config, so that each has its own memory.
 */
export interface CustomSource<Options = Record<string, unknown>> {
  /** Checks the options: `parse` returns them or throws. A zod schema fits. Without it the options are passed on unchecked. */
  readonly options?: { parse(given: unknown): Options }
  /**
   * Queries the source once. It must throw if the query fails, because an empty list means that there is no node. The error's `code`
   * is kept.
   */
  look?(options: Options, context: SourceContext): Promise<Observation>
  /** Gives a stream of observations. The stream ends only with `context.signal`. */
  watch?(options: Options, context: SourceContext): AsyncIterable<Observation>
}

// Codes are for programs: `api_down` is one, and a code of the system (`ECONNREFUSED`) is not.
const CODE = /^[a-z][a-z0-9_]*$/
const KINDS = { look: 'a function that asks once', watch: 'a function that gives a stream' }

/**
 * Loads a source from the user's file, whose path is relative to the config. Throws `config` if the file has no source or the source
 * refuses its options.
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
  const wrong = (sentence: string) => configError(where.file, where.path, sentence)
  const own = requireSource(await importSource(resolve(dirname(where.file), kind), wrong), wrong)
  const options = parseOptions(own, given, where)
  return {
    options: z.unknown(),
    ...(own.look !== undefined && {
      async look(_given, context) {
        try {
          return checked(await own.look?.(options, context), context.source)
        } catch (error) {
          throw explained(error, context)
        }
      },
    }),
    ...(own.watch !== undefined && {
      async *watch(_given, context) {
        try {
          for await (const given of own.watch?.(options, context) ?? []) yield checked(given, context.source)
        } catch (error) {
          throw explained(error, context)
        }
      },
    }),
  }
}

type Wrong = (sentence: string) => RollcallError

async function importSource(file: string, wrong: Wrong): Promise<unknown> {
  let loaded: Record<string, unknown>
  try {
    await access(file)
  } catch (cause) {
    throw wrong(`expected a file that can be read at ${file}, got ${(cause as NodeJS.ErrnoException).code}`)
  }
  try {
    loaded = (await import(pathToFileURL(file).href)) as Record<string, unknown>
  } catch (cause) {
    if (
      (cause as NodeJS.ErrnoException | undefined)?.code === 'ERR_UNKNOWN_FILE_EXTENSION' &&
      !process.features.typescript
    ) {
      const need = `a plugin in TypeScript needs Node.js 22.18 or later, but this is ${process.version}`
      throw wrong(`${need}. Update Node.js, or compile the plugin to JavaScript`)
    }
    throw wrong(`expected a module that loads, got ${reasonOf(cause)}`)
  }
  const exported = loaded.default ?? loaded.source
  if (exported === undefined) {
    throw wrong(`expected a default export or one named source, got ${Object.keys(loaded).join(', ') || 'no exports'}`)
  }
  if (typeof exported !== 'function') return exported
  try {
    return await (exported as () => unknown)()
  } catch (cause) {
    throw wrong(`expected its function to give a source, got ${reasonOf(cause)}`)
  }
}

function requireSource(exported: unknown, wrong: Wrong): CustomSource<unknown> {
  const source = exported as Partial<Record<keyof CustomSource, unknown>> | null
  if (typeof source !== 'object' || source === null || (source.look ?? source.watch) === undefined) {
    throw wrong(`expected a source with look or watch, got ${excerpt(exported)}`)
  }
  for (const key of ['look', 'watch'] as const) {
    const method = source[key]
    if (method !== undefined && typeof method !== 'function') {
      throw wrong(`expected ${key} to be ${KINDS[key]}, got ${excerpt(method)}`)
    }
  }
  const { parse } = (source.options ?? { parse: () => undefined }) as { parse?: unknown }
  if (typeof parse !== 'function') throw wrong(`expected options with a function parse, got ${excerpt(source.options)}`)
  return source as CustomSource<unknown>
}

function parseOptions(
  { options: schema }: CustomSource<unknown>,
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
    throw configError(file, path, `expected options that it takes, got ${reasonOf(cause)}`)
  }
}

/** Whether it is a schema of zod 4, in its full or its mini form. */
function isZod(schema: object): schema is z.ZodMiniType {
  return '_zod' in schema
}

/** Checks the members of an observation. An entry that is no member is left out, and the answer is then `partial`. */
function checked(given: unknown, source: string): Observation {
  const observation = requireObservation(given, source)
  const { members, warning } = readEntries(observation.members ?? [])
  if (observation.outcome === 'failed') {
    return observation.members === undefined ? observation : { ...observation, members }
  }
  if (warning === undefined) {
    const isNobody = observation.outcome === 'complete' && members.length === 0
    return { ...(isNobody && { reason: 'the file lists no node' }), ...observation, members }
  }
  if (members.length === 0) {
    throw new RollcallError('bad_observation', `[${source}] expected members, got others: ${warning}`)
  }
  return { source, at: observation.at, outcome: 'partial', members, reason: warning }
}

/** Makes a `RollcallError` of what the user's code threw. After an abort the error is about the abort, and stays as it is. */
function explained(error: unknown, { source, signal }: SourceContext): unknown {
  if (error instanceof RollcallError || signal.aborted) return error
  const { code } = (error ?? {}) as { code?: unknown }
  const known = typeof code === 'string' && CODE.test(code) ? code : 'source_threw'
  return new AnyCodeError(known, `[${source}] expected an answer, got ${reasonOf(error)}`, { cause: error })
}

/** The first line of an error's message, because a reason must fit in one sentence. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return excerpt(error)
  // The message of fetch says only that it failed; the cause has the code.
  const { code } = (error.cause ?? {}) as { code?: unknown }
  return firstLine(`${error.message || error.name}${typeof code === 'string' ? ` (${code})` : ''}`)
}
