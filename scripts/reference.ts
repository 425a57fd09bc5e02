// Writes docs/reference/configuration.md and the table in docs/reference/sources.md from the JSON Schema of the config: npm run reference
import { readFileSync, writeFileSync } from 'node:fs'
import { configJsonSchema } from '../cli/config/schema.ts'
import type { JsonSchema } from '../cli/config/schema-rules.ts'

const HEAD = `# Configuration

The [options](#options) of \`rollcall.yaml\`, made from \`rollcall schema\`. The rare ones stand in the [appendix](#appendix-for-the-curious).
The [guides](../README.md) have examples to copy.
The commands read \`rollcall.yaml\`, \`rollcall.yml\` or \`rollcall.json\` in the current folder; \`--config <file>\` names another file.

An option without a default can be omitted, unless it is **required**: then the mapping around it must have it.

## A first config

\`rollcall init\` writes one for the project in the current folder, and says the next command. It overwrites no file. What it finds first decides:

| it finds | it writes |
|---|---|
| \`fly.toml\` | a small app for Fly.io that connects the machines of yours, in \`rollcall/\` |
| a Deployment or a StatefulSet that looks like the release, or a Kubernetes strategy of libcluster | manifests for Kubernetes, in \`rollcall/\` |
| another strategy of libcluster, or the query of dns_cluster | \`rollcall.yaml\` with the same source, or a placeholder if \`init\` has no translation |
| none of these | \`rollcall.yaml\` for the nodes that run on this machine |

\`rollcall init fly\`, \`rollcall init kubernetes\` and \`rollcall init local\` choose the first, the second and the last one.

\`init\` runs no code of the project. It lists each clustering library and strategy that it saw, and says which one it took. A value that it cannot
evaluate becomes a placeholder, \`<fill in: …>\`, and the config is refused until you replace it. See [what init reads](migrating.md#what-init-reads).

## Durations and variables

Write durations as \`250ms\`, \`5s\`, \`2m\` or \`1h\`. A plain number is read as milliseconds, with a [warning](#warnings): \`grace: 300\` is 300ms, not
5 minutes. It is an error if it is below the minimum of its option, is in quotes, or comes from a variable.

rollcall replaces \`\${NAME}\` in a value by the environment variable NAME. Write the value in quotes, because braces have a meaning in YAML. A
variable that is not set is an error. \`\${NAME:-default}\` gives a default, which may be empty. If a value is only \`\${NAME}\`, it can also become a
number, true or false, or a list with commas or spaces between the entries. A \`dns\` source with an empty \`query\` becomes the source \`none\`:

\`\`\`yaml
topologies:
  web:
    interval: "\${POLL_INTERVAL:-5s}"
    sources:
      - dns: { query: "\${DNS_CLUSTER_QUERY:-}" } # not set in development: no nodes
      - static: { nodes: "\${NODES:-}" } # NODES="app@10.0.0.5, app@10.0.0.6"
\`\`\`

A value counts as it looks: without invisible characters, without spaces and quotes around it, and without the line break that \`echo\` leaves in a
Secret. A cookie, the \`secret\` of \`gossip\`, \`meta\`, the options of plugins and the arguments of programs stay exactly as they are, because
others read them too. Any other secret, header, parameter or tag that changes in this way gets a warning.
\`rollcall doctor\` names a secret that looks like another one.

A value from the environment is never a template: \`$\`, \`{{ … }}\` and \`\${…}\` in it stay as they are. In the file, \`$NAME\` without braces and an
unfilled template stay too, with a warning.

## Warnings

A config with a warning loads. Each warning names the file, the line and the option, and says what to write. [Errors](errors.md#config-warnings)
lists the codes.

| where | how it reports warnings |
|---|---|
| \`rollcall agent\`, \`once\` and \`serve\` | one log line each at the start, with \`code\` and \`path\` |
| \`rollcall doctor\` | in the group \`config\` |
| \`rollcall config\` | on stderr |
| a controller on Lambda or Workers | one log line each in every round |
| the discovery function on Lambda | one log line for each duration without a unit, when an instance starts |
| the discovery function on Workers | not at all: check the file with \`rollcall config --json\` |
| \`parseConfig\` and \`readConfig\` | in \`warnings\` of the config. \`createAgent\` and \`serve\` log them, and \`createApp\` logs its option \`warnings\` |

## Shared parts

Aliases and merge keys work as in Compose. A key at the top that begins with \`x-\` only holds parts that others share:

\`\`\`yaml
x-calm: &calm { interval: 30s, policy: { grace: 5m } }
topologies:
  web: { <<: *calm, sources: [dns: { query: web.internal }] }
  jobs: { <<: *calm, sources: [dns: { query: jobs.internal }] }
\`\`\`

## Size

A config file that exceeds one of these limits is refused. Reading a file needs less than 512 MB of heap, and 50,000 nodes with two entries of
\`meta\` each fit. For more nodes, use a source like \`http\` or \`exec\`.

| what | limit |
|---|---|
| size of the file | 4 MiB |
| values: scalars, lists and maps, counted again at each alias | 300,000 |
| keys, values, punctuation marks and line breaks together | 1,000,000 |
| characters in keys and values, counted again at each alias | 33,554,432 |
| levels of nesting | 32 in an option, 100 in the file |

\`rollcall init\` skips a manifest that exceeds a limit or is larger than 1 MB, and says so.

## Commands and editors

\`rollcall config\` prints the config as rollcall understands it, with every default and without the secrets. \`rollcall config --json\` prints the part
that a function reads, for \`ROLLCALL_CONFIG\`. It needs no variable to be set. It warns on stderr about each value that the function would refuse,
and still exits with 0. A value with a variable is checked only if the variable has a default.

\`rollcall schema\` prints the JSON Schema of the config, with the unit and the default of every option. Your editor can use it to complete and check
the config: run \`rollcall schema > rollcall.schema.json\`, and put \`# yaml-language-server: $schema=./rollcall.schema.json\` on the first line of the
config.
`

// What most users set, beside the options that a source requires. Every other option stands in the appendix.
const COMMON = `node distribution auth cors log.level agent.listen agent.token agent.state
  distribution.beam.mode distribution.beam.cookie distribution.beam.port distribution.beam.tls.cert distribution.beam.tls.key distribution.beam.tls.ca
  topologies.interval topologies.sources topologies.hosts topologies.policy.disconnect topologies.policy.grace topologies.policy.minPeers
  auth.name auth.sha256 auth.topologies auth.verbs auth.nodes auth.until
  *.basename dns.types dns.host http.query http.headers http.items http.host http.up registry.store registry.ttl registry.url ec2.tags
  function.token function.register kubernetes.selector kubernetes.service kubernetes.namespace epmd.hosts epmd.match rancher.service
  consul.url consul.token gossip.secret postgres.channel`.split(/\s+/)

interface Option {
  /** The keys that lead to it. Those of a source's option begin with the kind of the source. */
  readonly path: readonly string[]
  readonly schema: JsonSchema
  readonly isRequired: boolean
}

/** The text of docs/reference/configuration.md. */
export function configurationPage(): string {
  const { general, ofSources } = allOptions()
  return `${HEAD}
## Options

A dot stands for a level of the file, and \`*\` for the name of a topology. The options under \`auth\` belong to each [token](tokens.md) in its list.

${generalTable(general.filter(isCommon))}
## Options of sources

Each entry of \`sources\` has one [kind of source](sources.md), and its options: \`- dns: { query: web.internal }\`. A path like
\`./my-source.ts\`, or an npm package named \`@scope/…\` or \`rollcall-…\`, is a [plugin](plugins.md).

${sourceTable(ofSources.filter(isCommonInSource))}
## Appendix: for the curious

Most meshes need none of these options. They are as stable as the others.

${generalTable(general.filter((option) => !isCommon(option) && !holdsCommon(option)))}
${sourceTable(ofSources.filter((option) => !isCommonInSource(option)))}`
}

/** The text of docs/reference/sources.md, with its first table made anew. */
export function sourcesPage(page: string): string {
  const { kinds, ofSources } = allOptions()
  const rows = kinds.map(({ path: [kind], schema: { description = '' } }) => {
    const [text = '', replaced = ''] = description.slice(0, -1).split('. Replaces ')
    const [lists = ''] = text.split('. ')
    const options = ofSources.filter((option) => option.path[0] === kind && isCommonInSource(option))
    return `| \`${kind}\` | ${escape(lists)} | ${quoted(options.map(nameInSource))} | ${escape(replaced)} |\n`
  })
  return page.replace(
    /(^\|.*\n)+/m,
    () => `| source | | common options | replaces |\n|---|---|---|---|\n${rows.join('')}`,
  )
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
        throw new TypeError(
          `[reference] expected a description of ${path.join('.')}, got none: add it to cli/config/schema-texts.ts`,
        )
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

/** A mapping like `agent` needs no row in the appendix: it stands in the names of common options. */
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
  const rows = options.map((option) => rowOf(option.path.join('.').replace(/^topologies\./, '$&*.'), option))
  return `| option | type | default | |\n|---|---|---|---|\n${rows.join('')}`
}

/** An option that is the same in several sources has one row, above the others. */
function sourceTable(options: readonly Option[]): string {
  const rows = [...Map.groupBy(options, (option) => rowOf(nameInSource(option), option))]
    .toSorted(([, a], [, b]) => b.length - a.length)
    .map(([row, same]) => `| ${quoted(same.map(({ path: [kind = ''] }) => kind))} ${row}`)
  return `| source | option | type | default | |\n|---|---|---|---|---|\n${rows.join('')}`
}

function quoted(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(', ')
}

/** The mappings in a schema: itself, the entries of a list or of a mapping with free names, and alternatives. */
function partsOf(schema: JsonSchema): JsonSchema[] {
  const { items, additionalProperties, anyOf = [], properties } = schema
  const inside = [items, additionalProperties, ...anyOf].filter((each) => typeof each === 'object') as JsonSchema[]
  return [...(properties ? [schema] : []), ...inside.flatMap((each) => partsOf(each))]
}

function rowOf(name: string, { schema, isRequired }: Option): string {
  const { description = '', default: value } = schema
  // A default that depends on something is a sentence of the description.
  const [sentence, computed] = /(?:^| )Default: (.*?)\.(?= [A-Z]|$)/.exec(description) ?? []
  const text = sentence === undefined ? description : description.replace(sentence, '').trim()
  const given =
    value === undefined
      ? escape(computed ?? '')
      : `\`${JSON.stringify(value).replaceAll('"', '').replaceAll(',', ', ')}\``
  return `| \`${name}\` | ${typeOf(schema)} | ${isRequired ? '**required**' : given} | ${escape(text)} |\n`
}

const NAMES: Readonly<Record<string, string>> = {
  string: 'text',
  integer: 'whole number',
  array: 'list',
  object: 'mapping',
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

/** Text as Markdown in a table. */
function escape(text: string): string {
  return text.replaceAll('|', '\\|').replaceAll(/[^\s"]*<[^\s,;]*|\$\{\w+\}/g, '`$&`')
}

// npm runs a script in the root of the repository.
if (import.meta.main) {
  writeFileSync('docs/reference/configuration.md', configurationPage())
  writeFileSync('docs/reference/sources.md', sourcesPage(readFileSync('docs/reference/sources.md', 'utf8')))
}
