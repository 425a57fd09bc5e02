// Applies the rules of table.ts to one strategy. It never guesses: a value that it cannot read becomes a placeholder, which the config check refuses.
import { placeholder } from '../../../core/config/text/placeholders.ts'
import type { Clustering } from '../project/clustering.ts'
import type { KeywordList } from '../project/elixir.ts'
import { text } from './readers.ts'
import { type OptionRule, type StrategyRule, strategyNamed } from './table.ts'

/** One entry of `sources`. An option that could not be read is a placeholder. */
export interface FoundSource {
  readonly kind: string
  readonly options: Readonly<Record<string, unknown>>
  /** Whether the nodes announce themselves. Then each of them needs a sidecar, which does it. */
  readonly isAnnounced?: boolean
}

/** A source that finds the nodes as a strategy does, and what the user has to check about it. */
interface Translation {
  readonly source: FoundSource
  readonly warnings: readonly string[]
}

/** Translates a strategy by its rule in the table. Undefined if it has none. */
export function translate(clustering: Clustering): Translation | undefined {
  const rule = strategyNamed(clustering.strategy)
  if (rule === undefined) return undefined
  const { strategy, options: given, file, line } = clustering
  const values = Object.entries(rule.options).map(([name, each]) => ({ name, each, value: valueOf(each, given) }))
  const names = values.filter(({ each }) => each.role === 'names')
  const computed = names.filter(({ value }) => value === undefined).flatMap(({ each }) => each.from)
  const isNamed = computed.length === 0 && names.some(({ name, value }) => name === 'basename' && value !== null)
  const options = values
    .filter(({ each, value }) => value !== null && (each.role !== 'names' || isNamed))
    .map(({ name, each: { from, asks = from.join(' or '), role }, value }) => {
      const unless = role === 'required' ? '' : ', or remove this option for its default'
      return [name, value ?? placeholder(`${asks} of ${strategy} in ${file}:${line}${unless}`)]
    })
  const caveats = values.flatMap(({ each, value }) => (value === null ? [] : (each.caveat ?? [])))
  const unnamed = `The node names depend on ${computed.filter((key) => key in (given ?? {})).join(' and ')}, which init cannot evaluate, so the source has no basename.`
  return {
    source: {
      kind: rule.kind,
      options: { ...rule.fixed, ...Object.fromEntries(options) },
      isAnnounced: rule.isAnnounced === true,
    },
    warnings: [...(computed.length === 0 ? [] : [unnamed]), ...caveats, ...warningsOf(clustering, rule)],
  }
}

/** Null if the source needs no such option, and undefined if it cannot be read. */
function valueOf({ from, read = text, role, default: usual }: OptionRule, given: KeywordList | undefined): unknown {
  if (given === undefined) return role === 'required' || role === 'selects' ? undefined : null
  const key = from.find((each) => each in given && given[each] !== null)
  if (key !== undefined) return read(given[key], given)
  return usual ?? (role === 'required' ? undefined : null)
}

function warningsOf({ strategy, options, callbacks = [] }: Clustering, rule: StrategyRule): string[] {
  const known = [...Object.values(rule.options).flatMap(({ from }) => from), ...rule.ignored]
  const others = [...Object.keys(options ?? {}).filter((key) => !known.includes(key)), ...callbacks].toSorted()
  const guide = `See "${rule.section}" in docs/guides/migrating.md.`
  return [
    ...(options === undefined
      ? [`The options of ${strategy} are computed, so init has read none of them. ${guide}`]
      : []),
    ...(others.length === 0 ? [] : [`These options of ${strategy} are not translated: ${others.join(', ')}. ${guide}`]),
    ...(rule.caveat === undefined ? [] : [rule.caveat]),
  ]
}

/** For a controller in a container of its own, which does not have the variables of the app: each becomes its value in `env`, or a placeholder. */
export function withoutVariables(source: FoundSource, env: Readonly<Record<string, string>> = {}): FoundSource {
  const replace = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(replace)
    if (typeof value !== 'string') return value
    const filled = value.replaceAll(
      /\$\{(\w+)[^}]*\}/g,
      (whole, name: string) => (Object.hasOwn(env, name) && env[name]) || whole,
    )
    if (!filled.includes('${')) return filled
    return placeholder(`${filled.replaceAll(/\$\{(\w+)[^}]*\}/g, '$1')}, with the value that the app has in production`)
  }
  const options = Object.entries(source.options).map(([name, value]) => [name, replace(value)])
  return { ...source, options: Object.fromEntries(options) }
}
