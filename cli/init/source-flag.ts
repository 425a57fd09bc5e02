// The `--source` flag of `init`: reads its values, for a discovery function or for an agent.
import { fieldsOf, parseYaml } from '../../agent/config/yaml.ts'
import { RollcallError } from '../../core/common/error.ts'
import { functionSourceSchemas } from '../../core/config/function-config.ts'
import { sourceSchemas } from '../../core/config/source-kinds.ts'
import { knownKeys } from '../../core/schema/errors.ts'
import { postgresOptionsSchema } from '../../core/sources/postgres.ts'
import { listsServices } from '../../core/sources/services.ts'
import { functionSources } from '../config/findings.ts'
import type { RawConfig } from '../deploy/function-config.ts'
import type { FunctionHost } from '../project/function-project.ts'

/** An entry of `sources`, whose options are not validated yet. */
export interface Source {
  readonly kind: string
  readonly options: Readonly<Record<string, unknown>>
}

/** The function that the flag applies to. */
interface SourceTarget {
  readonly host: FunctionHost
  /** The name of the app, if it is known. */
  readonly app: string | undefined
}

/** The flag, which stands for the file's name in messages. */
export const SOURCE_FLAG = '--source'

const ALL_SCHEMAS: Readonly<Record<string, unknown>> = sourceSchemas
const SCHEMAS: Readonly<Record<FunctionHost, Readonly<Record<string, unknown>>>> = {
  lambda: functionSources,
  serve: { ...functionSources, postgres: postgresOptionsSchema },
  worker: functionSourceSchemas,
}
const DNS_EXAMPLE = 'dns: { query: nodes.example.com }'
const EXAMPLES = { lambda: 'ec2: { tags: { app: shop } }', serve: DNS_EXAMPLE, worker: DNS_EXAMPLE }

/** Reads the values of the flag for a discovery function. The host's generator validates their options. */
export function readSources(texts: readonly string[], { host, app }: SourceTarget): RawConfig[] {
  return texts.map((text) => {
    const source = parseSource(text, EXAMPLES[host])
    const { kind, options } = source
    if (!canQuery(host, kind)) {
      const kinds = Object.keys(SCHEMAS[host]).filter((each) => each !== 'none')
      const advice = canQuery('lambda', kind) ? 'Use init lambda for it.' : `Its sources are ${kinds.join(', ')}.`
      throw flagError(`init ${host} has no ${kind} source. ${advice}`)
    }
    if (!hasOpenBasename(source)) return { [kind]: options }
    if (app === undefined) {
      const advice = 'For nodes named shop@<host>, pass --app shop. For JavaScript services, set port instead.'
      throw flagError(`the ${kind} source needs a basename. ${advice}`)
    }
    return { [kind]: { ...options, basename: app } }
  })
}

/** Reads the values of the flag for a controller or a sidecar. The caller validates their options. */
export function readAgentSources(texts: readonly string[]): Source[] {
  const sources = texts.map((text) => parseSource(text, DNS_EXAMPLE))
  if (sources.some(({ kind }) => kind === 'registry')) {
    throw flagError('only a discovery function has a registry. Run rollcall init worker, init lambda or init serve.')
  }
  return sources
}

/** Whether a source lists addresses, and does not say what the nodes there are called. */
export function hasOpenBasename({ kind, options }: Source): boolean {
  if (!Object.hasOwn(ALL_SCHEMAS, kind) || !knownKeys(ALL_SCHEMAS[kind]).includes('basename')) return false
  return !('node' in options || 'basename' in options || listsServices(kind, options))
}

/** Whether the nodes announce themselves to a source. Each of them then needs a sidecar, which does that. */
export function needsSidecars({ kind }: Source): boolean {
  return kind === 'gossip' || kind === 'postgres'
}

/** A `usage` error about the flag. */
export function flagError(problem: string): RollcallError {
  return new RollcallError('usage', `${SOURCE_FLAG}: ${problem}`)
}

function parseSource(text: string, example: string): Source {
  // A line that is copied from a config begins with the dash of its list.
  const entries = [parseYaml(text, SOURCE_FLAG)]
    .flat()
    .flatMap((source) => Object.entries(fieldsOf(source === 'registry' ? { registry: {} } : source)))
  const [[kind, given] = ['', undefined]] = entries
  // The text is not quoted, because it may contain a secret.
  if (entries.length !== 1 || !/^[\w./@-]+$/.test(kind) || typeof given !== 'object' || Array.isArray(given)) {
    const form = `${SOURCE_FLAG} '${example}'`
    throw flagError(`expected one source with its options, and a space after each colon, as in ${form}.`)
  }
  return { kind, options: fieldsOf(given) }
}

function canQuery(host: FunctionHost, kind: string): boolean {
  return Object.hasOwn(SCHEMAS[host], kind)
}
