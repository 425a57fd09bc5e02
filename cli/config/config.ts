// `rollcall config`: prints the effective config with its secrets hidden, or with `--json` the part that a discovery function takes. The other
// files of this directory build the JSON Schema for `rollcall schema`.
import { stringify } from 'yaml'
import { type Config, configSchema, isController, parseConfig } from '../../core/config/config.ts'
import { type ConfigPath, configError, withoutJoinedSecret } from '../../core/schema/errors.ts'
import { hideCredentials } from '../../core/common/excerpt.ts'
import { interpolate } from '../../core/config/text/interpolation.ts'
import { nameOfServer } from '../../core/sources/dns.ts'
import { isInPlugin } from '../../core/schema/option-path.ts'
import { isSecretOption } from '../../core/schema/redact.ts'
import { parseTyped } from '../../core/config/text/coerce.ts'
import type { JsonSchema } from '../../core/schema/editor-rules.ts'
import { withCookie } from '../../agent/config/read.ts'
import { findSelf } from '../../agent/config/node-name.ts'
import type { CommonOptions } from '../project/load-config.ts'
import { hostOfConfig } from '../project/function-project.ts'
import { printJson, printLines, USAGE_EXIT_CODE } from '../terminal/print.ts'
import { readCommandConfig } from '../project/read-config.ts'
import { literalSecretErrors } from '../deploy/literal-secrets.ts'
import { type Findings, functionSources, listFindings } from './findings.ts'
import { configJsonSchema } from './schema.ts'

const HIDDEN = '(hidden)'
const FUNCTION_SOURCES = Object.keys(functionSources)

// These parts of a config have defaults even if the file has no such part.
const PARTS = ['policy', 'agent', 'log']

type PlainMap = Record<string, unknown>

/**
 * Prints the effective config: variables replaced, defaults filled in and secrets hidden. With `json`, prints the value of ROLLCALL_CONFIG for a
 * discovery function. Warnings go to stderr. If the config is invalid, it prints all errors there instead.
 */
export async function config({ config: file, json }: CommonOptions): Promise<number> {
  const raw = await readCommandConfig(file)
  const origin = { file, env: withCookie(process.env) }
  const functionConfig = json ? configForFunction(raw, file) : undefined
  const findings = listFindings(raw, { ...origin, host: json ? 'serverless' : hostOfConfig(file) })
  const isValid = findings.errors.length === 0
  try {
    if (isValid && functionConfig !== undefined) printJson(functionConfig)
    else if (isValid) printYaml(resolveConfig(raw, origin))
  } finally {
    // They come last, so that they do not scroll away, and also if a variable is unset.
    printFindings(findings)
  }
  return isValid ? 0 : USAGE_EXIT_CODE
}

function printFindings({ errors, warnings }: Findings): void {
  const lines = [...errors.map(({ message }) => message), ...warnings.map(({ message }) => `warning: ${message}`)]
  printLines(lines, process.stderr)
}

function printYaml(value: unknown): void {
  printLines(stringify(value, { lineWidth: 0 }).trimEnd().split('\n'))
}

/** The config with the variables replaced and every default filled in. Secrets are hidden. Throws `config` if it is invalid. */
export function resolveConfig(
  raw: unknown,
  origin: { file: string; env: Readonly<Record<string, string | undefined>> },
): unknown {
  const config = parseConfig(raw, origin)
  const node = findSelf(config, origin.env)
  const given = interpolate(raw, origin) as PlainMap
  // Gives the values of variables their types.
  parseTyped(configSchema, given, raw)
  const { $schema: _editors, ...shown } = given
  const filled = withDefaults({ ...shown, ...(node !== undefined && { node }) }, configJsonSchema()) as PlainMap
  const whole = withDisconnect(filled, config)
  return hideSecrets(isController(config) ? forController(whole, config) : whole, [])
}

/** Fills in `policy.disconnect`. Its default depends on other options, so the JSON Schema has none. */
function withDisconnect(whole: PlainMap, config: Config): PlainMap {
  const topologies = Object.entries(whole['topologies'] as Record<string, { policy: PlainMap }>).map(([name, each]) => {
    const disconnect = config.topologies[name]?.policy.disconnect
    return [name, { ...each, policy: { disconnect, ...each.policy } }]
  })
  return { ...whole, topologies: Object.fromEntries(topologies) }
}

/** The config without the policy options that a controller ignores, and with its effective dial timeout. */
function forController(whole: PlainMap, config: Config): PlainMap {
  const topologies = Object.entries(whole['topologies'] as Record<string, { policy: PlainMap }>).map(([name, each]) => {
    const { dialsPerRound: _all, readiness: _live, ...policy } = each.policy
    const ms = config.topologies[name]?.policy.dialTimeout ?? 0
    // With the default written out, the controller would no longer follow the TTL.
    const interval = config.topologies[name]?.followsTtl ? { interval: undefined } : {}
    return [name, { ...each, ...interval, policy: { ...policy, dialTimeout: `${ms / 1_000}s` } }]
  })
  return { ...whole, topologies: Object.fromEntries(topologies) }
}

/** Fills in the defaults of the JSON Schema, which are written as in the config. */
function withDefaults(value: unknown, schema: JsonSchema | boolean | undefined): unknown {
  if (typeof schema !== 'object' || typeof value !== 'object' || value === null) return value
  const { properties = {}, patternProperties = {}, additionalProperties, items } = schema
  if (Array.isArray(value)) return value.map((entry) => withDefaults(entry, items as JsonSchema))
  const [others = additionalProperties] = Object.values(patternProperties)
  const defaults = Object.entries(properties).flatMap(([key, each]) => {
    const { default: preset = PARTS.includes(key) ? {} : undefined } = each as JsonSchema
    return preset === undefined || key in value ? [] : [[key, preset]]
  })
  const entries = [...Object.entries(value), ...defaults] as [string, unknown][]
  return Object.fromEntries(
    entries.map(([key, each]) => [
      key,
      withDefaults(each, (Object.hasOwn(properties, key) ? properties[key] : others) as JsonSchema | undefined),
    ]),
  )
}

function hideSecrets(value: unknown, path: ConfigPath): unknown {
  if (typeof value !== 'object' || value === null) {
    const isOfPlugin = isInPlugin(path)
    // A plugin without options. Its name may have a word like `secret` in it.
    if (isOfPlugin && path.length === 5) return value
    if (isSecretOption(path)) return HIDDEN
    // Unlike most built-in sources, a plugin may take a URL with credentials or a token in it.
    if (isOfPlugin && typeof value === 'string') return hideCredentials(value).replace(/(:\/\/[^?\s]*\?).+/, '$1…')
    // The query of this URL may contain a token.
    if (path.at(-2) === 'dns' && path.at(-1) === 'server') return nameOfServer(String(value))
    // In `https://me:7/x@host`, what reads as a port and a path may be a password.
    return typeof value === 'string' && /^https?:\/\/[^/]*:\d+\/.*@/i.test(value) ? hideCredentials(value) : value
  }
  if (Array.isArray(value)) return value.map((entry, index) => hideSecrets(entry, [...path, index]))
  return Object.fromEntries(
    Object.entries(value).map(([key, entry]) => [
      // A plugin accepts any key, also `token:abc` without its space.
      entry === null && isInPlugin(path) ? withoutJoinedSecret(key) : key,
      hideSecrets(entry, [...path, key]),
    ]),
  )
}

/**
 * The part of a config file that a discovery function reads, with each `${NAME}` as written. Throws `config` for a literal secret, because this
 * text goes into a cloud provider's settings, and for a source that a function cannot query.
 */
export function configForFunction(raw: unknown, file: string): PlainMap {
  const { topologies, auth, allowPlainHttp, cors, log } = (
    typeof raw === 'object' && raw !== null ? raw : {}
  ) as PlainMap
  if (typeof topologies !== 'object' || topologies === null) {
    throw configError(file, ['topologies'], 'missing, or not a map. Add a topology, like web: { sources: [none] }.')
  }
  for (const [topology, options] of Object.entries(topologies)) {
    const { sources = [] } = (options ?? { sources: null }) as PlainMap
    if (!Array.isArray(sources)) {
      throw configError(
        file,
        ['topologies', topology, 'sources'],
        'not a list. Write the sources as a list, like sources: [none].',
      )
    }
    for (const [index, source] of sources.entries()) {
      const [kind = 'none'] = typeof source === 'object' && source !== null ? Object.keys(source) : []
      if (FUNCTION_SOURCES.includes(kind)) continue
      const problem = `a discovery function cannot query the ${kind} source (supported: ${FUNCTION_SOURCES.join(', ')}).`
      const advice = 'Give the function its own config file.'
      throw configError(file, ['topologies', topology, 'sources', index], `${problem} ${advice}`)
    }
  }
  const functionConfig = {
    topologies,
    ...(auth !== undefined && { auth }),
    ...(allowPlainHttp !== undefined && { allowPlainHttp }),
    ...(cors !== undefined && { cors }),
    ...(log !== undefined && { log }),
  }
  const [literal] = literalSecretErrors(functionConfig, file)
  if (literal !== undefined) throw literal
  return functionConfig
}
