// npm run reference
// Generates the options in docs/reference/configuration.md, and the first table and example of sources.md beside it,
// from the config's JSON Schema. It also writes the page of exports-page.ts.
import { readFileSync, writeFileSync } from 'node:fs'
import { configJsonSchema } from '../cli/config/schema.ts'
import { SOURCES } from '../cli/config/sources.ts'
import type { JsonSchema } from '../core/schema/editor-rules.ts'
import { exportsPage } from './exports-page.ts'

// The options that most users set, besides those that a source requires. All others are listed under "Advanced options".
const COMMON = `node distribution auth cors log.level agent.listen agent.token agent.state
  distribution.beam.mode distribution.beam.cookie distribution.beam.port distribution.beam.tls.cert distribution.beam.tls.key distribution.beam.tls.ca
  topologies.interval topologies.sources topologies.hosts topologies.policy.disconnect topologies.policy.grace topologies.policy.minPeers
  auth.name auth.sha256 auth.topologies auth.verbs auth.nodes auth.until *.basename`
  .split(/\s+/)
  .concat(Object.entries(SOURCES).flatMap(([kind, { common = [] }]) => common.map((path) => `${kind}.${path}`)))

interface Option {
  /** The option's path. For a source's option it starts with the kind of the source. */
  readonly path: readonly string[]
  readonly schema: JsonSchema
  readonly isRequired: boolean
}

type Row = readonly [name: string, option: Option]

/** Returns docs/reference/configuration.md with everything from its heading Options on generated anew. */
export function configurationPage(page: string): string {
  const { general, ofSources } = allOptions()
  const [introduction] = page.split('\n## Options\n')
  return `${introduction}
## Options

\`*\` is a topology's name. The \`auth\` options apply to each [token](../guides/function.md#authentication) in that list. A **required** option
must be set if its parent is, except that \`mesh\` takes one of its two.

${generalTable(general.filter(isCommon))}
## Source options

Each entry of \`sources\` is one [source](sources.md) or [plugin](../guides/plugins.md) with its options. So \`dns.query\` is written \`- dns: { query: web.internal }\`.

${sourceTable(ofSources.filter(isCommonInSource))}
## Advanced options

Most clusters need none of these. They are as stable as the other options.

${generalTable(general.filter((option) => !isCommon(option) && !holdsCommon(option)))}
## Advanced source options

${sourceTable(ofSources.filter((option) => !isCommonInSource(option)))}`
}

/** The text of docs/reference/sources.md, with its first table and the built-in sources of its first example regenerated. */
export function sourcesPage(page: string): string {
  const rows = allOptions().kinds.map(({ path: [kind], schema: { description = '' } }) => {
    const [lists = ''] = description.slice(0, -1).split('. ')
    return `| \`${kind}\` | ${escape(lists)} |\n`
  })
  // An agent cannot query a registry, and `none` ends the example in its short form.
  const examples = Object.entries(SOURCES)
    .filter(([kind]) => kind !== 'registry' && kind !== 'none')
    .map(([kind, { example }]) => `      - ${kind}: ${example}\n`)
  return page
    .replace(/(^\|.*\n)+/m, () => `| Source | What it lists |\n|---|---|\n${rows.join('')}`)
    .replace(/(^ {6}- \w+: .*\n)+/m, () => examples.join(''))
}

function allOptions(): Record<'general' | 'kinds' | 'ofSources', Option[]> {
  const general = optionsIn(configJsonSchema(), [])
  const inside = general.flatMap(({ path, schema }) => (path.at(-1) === 'sources' ? optionsIn(schema, []) : []))
  return {
    general,
    kinds: inside.filter(({ path }) => path.length === 1),
    ofSources: inside.filter(({ path }) => path.length > 1),
  }
}

/** The options in a schema at every depth, without those inside `sources`. */
function optionsIn(outer: JsonSchema, above: readonly string[]): Option[] {
  return partsOf(outer).flatMap(({ properties = {}, required = [] }) =>
    Object.entries(properties).flatMap(([key, schema]) => {
      if (typeof schema !== 'object') return []
      const path = [...above, key]
      if (schema.description === undefined) {
        const advice = "Add one to cli/config/schema-texts.ts, or to its source's description in core/sources/."
        throw new TypeError(`The option ${path.join('.')} has no description. ${advice}`)
      }
      return [
        { path, schema, isRequired: required.includes(key) },
        ...(key === 'sources' ? [] : optionsIn(schema, path)),
      ]
    }),
  )
}

function isCommon({ path }: Option): boolean {
  return COMMON.includes(path.join('.'))
}

/** A section like `agent` needs no row of its own, because its common options already show it. */
function holdsCommon({ path }: Option): boolean {
  return COMMON.some((name) => name.startsWith(`${path.join('.')}.`))
}

function isCommonInSource(option: Option): boolean {
  return (
    isCommon(option) || COMMON.includes(`*.${nameInSource(option)}`) || (option.isRequired && option.path.length === 2)
  )
}

function nameInSource({ path }: Option): string {
  return path.slice(1).join('.')
}

function generalTable(options: readonly Option[]): string {
  return tableOf(options.map((option) => [`\`${option.path.join('.').replace(/^topologies\./, '$&*.')}\``, option]))
}

/** An option that several sources share gets one row, at the top. */
function sourceTable(options: readonly Option[]): string {
  const rows = [...Map.groupBy(options, (option) => nameInSource(option) + cellsOf(option)).values()]
  return tableOf(rows.toSorted((a, b) => b.length - a.length).map(sourceRow))
}

/** The one row for options that differ only in their source. */
function sourceRow(same: readonly Option[]): Row {
  const [option] = same as [Option]
  if (same.length === 1) return [`\`${option.path.join('.')}\``, option]
  const kinds = same.map(({ path: [kind = ''] }) => kind)
  const where = kinds.length === Object.keys(SOURCES).length ? 'every source' : quoted(kinds)
  return [`\`${nameInSource(option)}\` of ${where}`, option]
}

function tableOf(rows: readonly Row[]): string {
  const lines = rows.map(([name, option]) => `| ${name} | ${cellsOf(option)} |\n`)
  return `| Option | Type | Default | Description |\n|---|---|---|---|\n${lines.join('')}`
}

function quoted(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(', ')
}

/** The maps in a schema: the schema itself, the entries of a list or of a map with free keys, and alternatives. */
function partsOf(schema: JsonSchema): JsonSchema[] {
  const { items, additionalProperties, anyOf = [], properties } = schema
  const inside = [items, additionalProperties, ...anyOf].filter((each) => typeof each === 'object') as JsonSchema[]
  return [...(properties ? [schema] : []), ...inside.flatMap((each) => partsOf(each))]
}

/** The type, default and description of an option. */
function cellsOf({ schema, isRequired }: Option): string {
  const { description = '', default: value } = schema
  // A computed default and the range of a duration are sentences of the description.
  const [sentence, computed] = /(?:^| )Default: (.*?)\.(?= [A-Z]|$)/.exec(description) ?? []
  const [duration = '', range] = / A duration(?: of (.*))?\.$/.exec(description) ?? []
  const text = description
    .replace(sentence ?? '', '')
    .replace(duration, '')
    .trim()
  const type = range === undefined ? typeOf(schema) : typeOf(schema).replace('duration', `duration (${range})`)
  const given =
    value === undefined
      ? escape(computed ?? '')
      : `\`${JSON.stringify(value).replaceAll('"', '').replaceAll(',', ', ')}\``
  return `${type} | ${isRequired ? '**required**' : given} | ${escape(text)}`
}

const NAMES: Readonly<Record<string, string>> = {
  array: 'list',
  object: 'map',
}

function typeOf(schema: JsonSchema): string {
  const { type, anyOf, pattern = '', minimum, maximum, enum: values, const: value } = schema
  // Every option may be a variable, so the tables do not repeat it.
  if (pattern.startsWith('^\\$') && type === 'string') return ''
  if (value !== undefined || values !== undefined) return (values ?? [value]).map((each) => `\`${each}\``).join(', ')
  if (anyOf !== undefined) return [...new Set(anyOf.map((each) => typeOf(each)))].filter(Boolean).join(' or ')
  if (pattern.includes('(ms|s|m|h)') || pattern.includes('ms|'))
    return pattern.includes('never') ? 'duration, `never`' : 'duration'
  const [kind = ''] = [type].flat()
  const entry = kind === 'array' ? typeOf(schema.items as JsonSchema) : ''
  if (entry.startsWith('`')) return `list of ${entry}`
  const range = minimum !== undefined && maximum !== undefined && maximum < 2 ** 31 ? `, ${minimum} to ${maximum}` : ''
  return `${NAMES[kind] ?? kind}${range}`
}

/** Escapes text for a Markdown table cell. */
function escape(text: string): string {
  return text.replaceAll('|', '\\|').replaceAll(/[^\s"]*<[^\s,;]*|\$\{\w+\}/g, '`$&`')
}

// npm runs a script in the root of the repository.
if (import.meta.main) {
  writeFileSync(
    'docs/reference/configuration.md',
    configurationPage(readFileSync('docs/reference/configuration.md', 'utf8')),
  )
  writeFileSync('docs/reference/exports.md', exportsPage())
  writeFileSync('docs/reference/sources.md', sourcesPage(readFileSync('docs/reference/sources.md', 'utf8')))
}
