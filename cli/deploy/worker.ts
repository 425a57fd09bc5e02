// Validates the settings of a discovery function on Cloudflare Workers before wrangler deploys it.
import { existsSync } from 'node:fs'
import { configError } from '../../core/schema/errors.ts'
import { RollcallError } from '../../core/common/error.ts'
import { joinMessages } from '../../core/common/excerpt.ts'
import { parseFunctionConfig, type FunctionConfig } from '../../core/config/function-config.ts'
import { locatedError } from '../../core/config/text/error-position.ts'
import type { ConfigOrigin } from '../../core/config/text/interpolation.ts'
import { edgeSources } from '../../functions/hosts/cloudflare/edge-sources.ts'
import { ownerOf } from '../../functions/hosts/cloudflare/durable-object.ts'
import { readConfigVariable } from '../../core/config/from-env.ts'
import { readYaml } from '../../agent/config/yaml.ts'
import {
  functionPart,
  type RawConfig,
  requireMap,
  reviewDeployed,
  validateFunction,
  variablesOf,
} from './function-config.ts'

/** The parts of a wrangler.toml, or of one environment in it, that decide whether the Worker can run. */
export interface WorkerSettings {
  readonly vars?: Readonly<Record<string, unknown>>
  readonly secrets?: { readonly required?: readonly string[] }
  readonly durable_objects?: {
    readonly bindings?: readonly { readonly name: string }[]
    readonly code_update_strategy?: unknown
  }
}

type Warn = (message: string) => void

interface CheckOptions extends ConfigOrigin {
  /** Where the settings are, for messages. @default the config's file */
  readonly place?: string
  readonly warn?: Warn | undefined
}

// The limit for one variable: https://developers.cloudflare.com/workers/platform/limits/#environment-variables
const MAX_VARIABLE_BYTES = 5 * 1_024
const SETTINGS_FILE = 'wrangler.toml'
// Secrets cannot be read back from Cloudflare. This dummy value is valid as a token, a header and a hash.
const DUMMY_SECRET = 'a1'.repeat(32)
const DEFERRED_UPDATE =
  "after a deployment, the registry's Durable Object can refuse new tokens for 5 minutes. " +
  'Add mode = "immediate" under [durable_objects.code_update_strategy] (wrangler 4.141 or later).'

/**
 * Throws `config` if Cloudflare would refuse the `ROLLCALL_CONFIG` of these settings, if it has a literal secret, or if
 * the Worker could not run with it. `env` has values for the secrets. A secret needs one only if it must have a certain
 * format, such as a URL. `warn` gets the message of each warning.
 *
 * @example
 * import { checkWorker } from 'rollcall/deploy'
 *
 * const config = { auth: 'none', topologies: { web: { sources: [{ static: { nodes: ['app@10.0.0.1'] } }] } } }
 * checkWorker({ vars: { ROLLCALL_CONFIG: JSON.stringify(config) } }, { file: 'wrangler.toml', env: process.env })
 */
export function checkWorker(settings: WorkerSettings, origin: ConfigOrigin, warn?: Warn): void {
  const { vars = {} } = settings
  const { file } = origin
  const raw = readConfigVariable({ file, env: vars })
  const bytes = Buffer.byteLength(String(vars['ROLLCALL_CONFIG']))
  if (bytes > MAX_VARIABLE_BYTES) {
    const problem = `the config is ${bytes} bytes as JSON, and a Workers variable holds at most ${MAX_VARIABLE_BYTES} bytes.`
    throw configError(file, [], `${problem} Move a long list into its own variable, such as "\${NODES}".`)
  }
  checkWorkerConfig(raw, settings, { ...origin, warn })
}

/**
 * Reads the rollcall.yaml of a Worker, and validates it for each environment in wrangler.toml. Returns the `config` for
 * `createWorker`, without the parts that only an agent reads. An environment with `ROLLCALL_CONFIG` runs with that
 * instead, and is validated by {@link checkWorker}. If all have one, the file is not read, and the result is null.
 *
 * @example
 * import { readWorkerConfig } from 'rollcall/deploy'
 *
 * const settings = { durable_objects: { bindings: [{ name: 'REGISTRY' }] } }
 * const config = await readWorkerConfig(settings, { file: 'rollcall.yaml', env: process.env }, console.warn)
 * console.log(JSON.stringify(config))
 */
export async function readWorkerConfig(
  settings: WorkerSettings & { readonly env?: Readonly<Record<string, WorkerSettings>> | undefined },
  { file, env }: ConfigOrigin,
  warn?: Warn,
): Promise<object | null> {
  const named = Object.entries(settings.env ?? {}).map(([name, own]) => [`${SETTINGS_FILE}, env.${name}`, own] as const)
  let written: RawConfig | undefined
  for (const [place, own] of [[SETTINGS_FILE, settings] as const, ...named]) {
    if (own.vars?.['ROLLCALL_CONFIG'] === undefined) {
      written ??= requireMap(await readYaml(file), file)
      checkConfigFile(written, own, { file, env, place, warn })
      continue
    }
    if (existsSync(file)) warn?.(`${place}: ROLLCALL_CONFIG is deployed instead of ${file}.`)
    checkWorker(own, { file: place, env }, warn)
  }
  return written === undefined ? null : functionPart(written)
}

function checkConfigFile(written: RawConfig, settings: WorkerSettings, options: CheckOptions): void {
  const deployed = functionPart(written)
  try {
    checkWorkerConfig(deployed, settings, options)
  } catch (error) {
    throw locatedError(error, written, options)
  }
}

/** Like {@link checkWorker}, for a config that has been read. */
export function checkWorkerConfig(
  raw: unknown,
  { vars = {}, secrets, durable_objects }: WorkerSettings,
  { file, env, place = file, warn }: CheckOptions,
): void {
  const required = secrets?.required ?? []
  const unknown = variablesOf(JSON.stringify(raw)).find(
    (name) => !Object.hasOwn(vars, name) && !required.includes(name),
  )
  if (unknown !== undefined) {
    const advice = `If it is a secret, add required = ["${unknown}"] under [secrets].`
    throw configError(
      file,
      [],
      `the config uses ${unknown}, which is not under [vars] or [secrets] in ${place}. ${advice}`,
    )
  }
  const values = Object.fromEntries(required.map((name) => [name, env[name] ?? DUMMY_SECRET]))
  const unset = required.filter((name) => env[name] === undefined)
  const config = parseWithout(unset, raw, { file, env: { ...values, ...vars } })
  requireHttps(config, file)
  const bindings = Object.fromEntries((durable_objects?.bindings ?? []).map((binding) => [binding.name, binding]))
  validateFunction(config, {
    file,
    store: 'durable-object',
    loaders: edgeSources,
    ownerOf: (name, topology) => ownerOf(name, topology, bindings),
  })
  for (const message of reviewDeployed(raw, config, file)) warn?.(message)
  const hasObject = Object.entries(config.topologies).some(([name, topology]) => ownerOf(name, topology, bindings))
  if (hasObject && durable_objects?.code_update_strategy === undefined) warn?.(`${place}: ${DEFERRED_UPDATE}`)
}

/** Validates the config. An error may come from the dummy value of an `unset` secret, so the message mentions those. */
function parseWithout(unset: readonly string[], raw: unknown, origin: ConfigOrigin): FunctionConfig {
  try {
    return parseFunctionConfig(raw, origin)
  } catch (cause) {
    if (!(cause instanceof RollcallError) || unset.length === 0) throw cause
    const advice = `If the value comes from a secret (${unset.join(', ')}), export any valid value for this check.`
    throw new RollcallError('config', joinMessages([cause.message, advice]), { cause })
  }
}

// The Worker itself finds this mistake only when it queries the source.
function requireHttps({ topologies }: FunctionConfig, file: string): void {
  for (const [name, { sources }] of Object.entries(topologies)) {
    for (const {
      id,
      kind,
      options: { server },
    } of sources) {
      if (kind !== 'dns' || typeof server !== 'string' || server.startsWith('http')) continue
      const sentence = `source ${id}: a Worker cannot send DNS queries over a socket. Set server to an https:// URL.`
      throw configError(file, ['topologies', name], sentence)
    }
  }
}
