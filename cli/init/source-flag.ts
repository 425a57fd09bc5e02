// The `--source` flag of a discovery function's `init`: reads its value, and suggests one for a project's strategy.
import { fieldsOf, parseYaml } from '../../agent/config/yaml.ts'
import { RollcallError } from '../../core/common/error.ts'
import { functionSourceSchemas } from '../../core/config/function-config.ts'
import { placeholder } from '../../core/config/text/placeholders.ts'
import { knownKeys } from '../../core/schema/errors.ts'
import { postgresOptionsSchema } from '../../core/sources/postgres.ts'
import { listsServices } from '../../core/sources/services.ts'
import { functionSources } from '../config/findings.ts'
import type { RawConfig } from '../deploy/function-config.ts'
import type { FunctionHost } from '../shared/function-project.ts'
import { shellWord } from '../shared/shell-word.ts'
import { toFlowYaml } from './config-text.ts'
import { type Clustering, describeClustering } from './project/clustering.ts'
import { isForProduction } from './strategies/choose.ts'
import { strategyNamed } from './strategies/table.ts'
import { type FoundSource, translate, withoutVariables } from './strategies/translate.ts'

/** What the flag applies to. */
interface SourceTarget {
  readonly host: FunctionHost
  /** The name of the app, if it is known. */
  readonly app: string | undefined
}

/** The flag, which stands for the file's name in messages. */
export const SOURCE_FLAG = '--source'

const SCHEMAS: Readonly<Record<FunctionHost, Readonly<Record<string, unknown>>>> = {
  lambda: functionSources,
  serve: { ...functionSources, postgres: postgresOptionsSchema },
  worker: functionSourceSchemas,
}
const DNS_EXAMPLE = 'dns: { query: nodes.example.com }'
const EXAMPLES = { lambda: 'ec2: { tags: { app: shop } }', serve: DNS_EXAMPLE, worker: DNS_EXAMPLE }

/** Reads the values of the flag. The host's generator validates the options of the sources. */
export function readSources(texts: readonly string[], target: SourceTarget): RawConfig[] {
  return texts.map((text) => readSource(text, target))
}

function readSource(text: string, { host, app }: SourceTarget): RawConfig {
  // A line that is copied from a config begins with the dash of its list.
  const entries = [parseYaml(text, SOURCE_FLAG)]
    .flat()
    .flatMap((source) => Object.entries(fieldsOf(source === 'registry' ? { registry: {} } : source)))
  const [[kind, given] = ['', undefined]] = entries
  // The text is not quoted, because it may contain a secret.
  if (entries.length !== 1 || !/^[\w./@-]+$/.test(kind) || typeof given !== 'object' || Array.isArray(given)) {
    const example = `${SOURCE_FLAG} '${EXAMPLES[host]}'`
    throw flagError(`expected one source with its options, and a space after each colon, as in ${example}.`)
  }
  if (!canQuery(host, kind)) {
    const kinds = Object.keys(SCHEMAS[host]).filter((each) => each !== 'none')
    const advice = canQuery('lambda', kind) ? 'Use init lambda for it.' : `Its sources are ${kinds.join(', ')}.`
    throw flagError(`init ${host} has no ${kind} source. ${advice}`)
  }
  const options = fieldsOf(given)
  const needsBasename = knownKeys(SCHEMAS[host][kind]).includes('basename') && !('node' in options)
  if (!needsBasename || 'basename' in options || listsServices(kind, options)) return { [kind]: options }
  if (app === undefined) {
    const advice = 'For nodes named shop@<host>, pass --app shop. For JavaScript services, set port instead.'
    throw flagError(`the ${kind} source needs a basename. ${advice}`)
  }
  return { [kind]: { ...options, basename: app } }
}

function flagError(problem: string): RollcallError {
  return new RollcallError('usage', `${SOURCE_FLAG}: ${problem}`)
}

function canQuery(host: FunctionHost, kind: string): boolean {
  return Object.hasOwn(SCHEMAS[host], kind)
}

/** For each strategy of the project, the command for a function that lists the same nodes, or why there is none. */
export function strategyNotes(
  clusterings: readonly Clustering[],
  target: SourceTarget & { hasRegistry: boolean },
): string[] {
  const { host, app, hasRegistry } = target
  return clusterings.filter(isForProduction).flatMap((clustering) => {
    const found = `This project uses ${describeClustering(clustering)}.`
    const translation = clustering.evidence === 'config' ? translate(clustering) : undefined
    const instead = hasRegistry ? 'The registry replaces it.' : `To replace it, pass ${SOURCE_FLAG} registry.`
    if (translation === undefined) return [`${found} init cannot translate it. ${instead}`]
    const { kind } = translation.source
    // A cluster's DNS name is nearly always private, and the name itself does not show whether it is.
    if (kind === 'dns' && host !== 'serve') {
      return [`${found} A function on this host cannot resolve private names. ${instead}`]
    }
    // Once the old library is gone, no node announces itself to a source such as postgres.
    if (strategyNamed(clustering.strategy)?.isAnnounced && canQuery(host, kind)) return [`${found} ${instead}`]
    const able = [host, 'lambda' as const].find((each) => canQuery(each, kind))
    if (able === undefined) return [`${found} A function on this host has no ${kind} source. ${instead}`]
    const source = shellWord(`${kind}: ${toFlowYaml(optionsForFunction(translation.source))}`)
    return [
      found,
      `For a discovery function that lists the same nodes, delete rollcall-${host} and run:`,
      `  rollcall init ${able}${app === undefined ? '' : ` --app ${shellWord(app)}`} ${SOURCE_FLAG} ${source}`,
      // A strategy's own caveat is about a controller.
      ...translation.warnings.filter((warning) => warning !== strategyNamed(clustering.strategy)?.caveat),
    ]
  })
}

/** A function has neither the app's variables nor the tags of its instance, so these become placeholders. */
function optionsForFunction(source: FoundSource): object {
  const { options } = withoutVariables(source)
  if (typeof options['tags'] !== 'object') return options
  const tags = Object.entries(fieldsOf(options['tags'])).map(([name, value]) => [
    name,
    value ?? placeholder('the value of this tag on your instances'),
  ])
  return { ...options, tags: withoutVariables({ ...source, options: Object.fromEntries(tags) }).options }
}
