import { configError } from '../../core/schema/errors.ts'
import { RollcallError } from '../../core/common/error.ts'
import { parseFunctionConfig, type FunctionConfig } from '../../core/config/function-config.ts'
import type { ConfigOrigin } from '../../core/config/text/interpolation.ts'
import { edgeSources } from '../../functions/hosts/edge-sources.ts'
import { ownerOf } from '../../functions/hosts/durable-object.ts'
import { readConfigVariable } from '../../agent/config/from-env.ts'
import { requireServable, variablesOf } from './served.ts'

/** The parts of a wrangler.toml, or of one environment in it, that decide whether the Worker can answer. */
export interface WorkerSettings {
  readonly vars?: Readonly<Record<string, unknown>>
  readonly secrets?: { readonly required?: readonly string[] }
  readonly durable_objects?: { readonly bindings?: readonly { readonly name: string }[] }
}

/** The limit for one variable: https://developers.cloudflare.com/workers/platform/limits/#environment-variables */
export const MAX_VARIABLE_BYTES = 5 * 1_024
// Cloudflare shows no secret again. This text is valid as a token, a header and a hash.
const STAND_IN = 'a1'.repeat(32)

/**
 * Throws `config` if Cloudflare would refuse the `ROLLCALL_CONFIG` of these settings, or if the Worker could not answer with it. `env` has values
 * for the secrets. Only those need one that must have a certain form, as an address.
 */
export function checkWorker(
  { vars = {}, secrets, durable_objects }: WorkerSettings,
  { file, env }: ConfigOrigin,
): void {
  const raw = readConfigVariable({ file, env: vars })
  const text = String(vars['ROLLCALL_CONFIG'])
  const bytes = Buffer.byteLength(text)
  if (bytes > MAX_VARIABLE_BYTES) {
    const expected = `expected at most ${MAX_VARIABLE_BYTES} bytes as JSON (the limit of Workers for a variable)`
    throw configError(
      file,
      [],
      `${expected}, got ${bytes}: move a long list into a variable of its own, as "\${NODES}"`,
    )
  }
  const required = secrets?.required ?? []
  const unknown = variablesOf(text).find((name) => !Object.hasOwn(vars, name) && !required.includes(name))
  if (unknown !== undefined) {
    const advice = `for a secret, write required = ["${unknown}"] under [secrets]`
    throw configError(file, [], `expected ${unknown} under [vars] or [secrets], got it only in the config: ${advice}`)
  }
  const values = Object.fromEntries(required.map((name) => [name, env[name] ?? STAND_IN]))
  const unset = required.filter((name) => env[name] === undefined)
  const config = parseWithout(unset, raw, { file, env: { ...values, ...vars } })
  requireHttps(config, file)
  const bindings = Object.fromEntries((durable_objects?.bindings ?? []).map((binding) => [binding.name, binding]))
  requireServable(config, {
    file,
    store: 'durable-object',
    loaders: edgeSources,
    ownerOf: (name, topology) => ownerOf(name, topology, bindings),
  })
}

/** Validates the config. If a mistake is in the stand-in of one of the `unset` secrets, the error says so. */
function parseWithout(unset: readonly string[], raw: unknown, origin: ConfigOrigin): FunctionConfig {
  try {
    return parseFunctionConfig(raw, origin)
  } catch (cause) {
    if (!(cause instanceof RollcallError) || unset.length === 0) throw cause
    const advice = `if the value comes from a secret (${unset.join(', ')}), export any valid one for this check`
    throw new RollcallError('config', `${cause.message}; ${advice}`, { cause })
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
      const sentence = `source ${id}: expected an https:// server, because a Worker has no sockets, got another`
      throw configError(file, ['topologies', name], sentence)
    }
  }
}
