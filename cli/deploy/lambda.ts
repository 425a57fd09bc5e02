// Reads and validates a config for the CDK stack in infra/aws, for a discovery function or for a scheduled controller. Variables stay as `${NAME}` in
// the result, because it ends up in the CloudFormation template, which must not contain secrets.
import { awsSources } from '../../core/sources/aws-sources.ts'
import { RollcallError } from '../../core/common/error.ts'
import { parseFunctionConfig, type FunctionConfig, functionSourceSchemas } from '../../core/config/function-config.ts'
import { isPlugin } from '../../core/sources/custom.ts'
import { portableSources } from '../../sources/portable.ts'
import { transports } from '../../sources/shared/transports.ts'
import { parseScheduledConfig } from '../../agent/config/scheduled.ts'
import { parseYaml } from '../../agent/config/yaml.ts'
import { type DeployedSource, lambdaErrors, sourcesOf } from './lambda-limits.ts'
import {
  requireMap,
  type RawConfig,
  validateFunction,
  functionPart,
  reviewDeployed,
  variablesOf,
} from './function-config.ts'

/** The value of a registry's `table` for the table that the stack creates. */
export const OWN_TABLE = '${ROLLCALL_TABLE}'

/** The parts of a rollcall.yaml that the stack needs. */
export interface Deployment {
  /** The value of `ROLLCALL_CONFIG`: the config for a function, as JSON. Each `${NAME}` stays as it is in the file. */
  readonly config: string
  /** The variables in the config, without those that Lambda or the stack sets. */
  readonly variables: readonly string[]
  readonly sources: readonly DeployedSource[]
  /** The DynamoDB tables of the registries, without duplicates. */
  readonly tables: readonly string[]
  /** The longest `timeout` of a source, in ms; 0 if no source has one. */
  readonly longestAskMs: number
  /** Whether callers need no token (`auth: none`). */
  readonly isOpen: boolean
  /** The topologies of a discovery function whose `alert` is on. @default none */
  readonly alerts?: readonly string[]
  /** What to check in the config. */
  readonly warnings?: readonly string[]
}

/** The origin of a config: its file and its variables. */
export interface DeploymentOrigin {
  /** The file's name, for messages. */
  readonly file: string
  /** The values for each `${NAME}` while the config is checked. The deployment contains none of them. */
  readonly env: Readonly<Record<string, string | undefined>>
}

// Lambda allows 4 KB for all environment variables, names included. The stack needs the rest for its own variables.
// https://docs.aws.amazon.com/lambda/latest/dg/gettingstarted-limits.html
const MAX_BYTES = 3_600
/** Lambda or the stack sets these variables. */
const OWN_VARIABLE = /^(AWS_|LAMBDA_|ROLLCALL_TABLE$)/
// These variables may be unset on the machine that deploys, so the check uses these values.
const DUMMY_VARIABLES = { AWS_REGION: 'us-east-1', ROLLCALL_TABLE: 'rollcall' }
// These need a program, multicast, or a discovery function that stores leases.
const NOT_SCHEDULED = new Set(['exec', 'gossip', 'registry'])

/**
 * Reads a rollcall.yaml (or JSON) for Lambda. It leaves out the parts that only an agent reads, for example the cookie. Throws `config` if
 * the function would refuse the config, or if the config has no `auth`, has a literal secret, is too large for
 * Lambda, or has a source that cannot work there.
 *
 * @example
 * import { readFileSync } from 'node:fs'
 * import { readDeployment } from 'rollcall/deploy'
 *
 * const file = 'rollcall.yaml'
 * const { config, variables } = readDeployment(readFileSync(file, 'utf8'), { file, env: process.env })
 * // Set ROLLCALL_CONFIG to `config`, and give the function a value for each name in `variables`.
 */
export function readDeployment(text: string, { file, env }: DeploymentOrigin): Deployment {
  const raw = functionPart(requireMap(parseYaml(text, file), file))
  const parsed = parseFunctionConfig(
    raw,
    { file, env: { ...DUMMY_VARIABLES, ...env } },
    { ...functionSourceSchemas, ...awsSources },
  )
  const deployment = deploymentOf(raw, parsed, file)
  validateFunction(parsed, { file, store: 'dynamodb', loaders: portableSources, transports })
  return withAlerts(deployment, parsed, file)
}

function withAlerts(deployment: Deployment, { topologies }: FunctionConfig, file: string): Deployment {
  const watched = Object.entries(topologies).filter(([, { alert }]) => alert)
  for (const [name, { sources }] of watched) {
    if (sources.some(({ kind }) => kind === 'registry')) continue
    const problem = 'needs a registry on Lambda, because each instance otherwise sees only some of the health reports'
    throw deployError(file, `topologies.${name}.alert ${problem}. Add a registry source, and let the nodes register.`)
  }
  return watched.length === 0 ? deployment : { ...deployment, alerts: watched.map(([name]) => name) }
}

/**
 * Reads the rollcall.yaml of a controller that Lambda calls on a schedule. Throws `config` if the handler would refuse it, if it needs files beside
 * the bundle, if it has a literal secret, or if one of its sources cannot work there.
 *
 * @example
 * import { readFileSync } from 'node:fs'
 * import { readScheduled } from 'rollcall/deploy'
 *
 * const file = 'rollcall.yaml'
 * const { variables } = readScheduled(readFileSync(file, 'utf8'), { file, env: process.env })
 * console.log(variables) // ['RELEASE_COOKIE'] for cookie: "${RELEASE_COOKIE}"
 */
export function readScheduled(text: string, { file, env }: DeploymentOrigin): Deployment {
  const { agent: _agent, auth: _auth, ...raw } = requireMap(parseYaml(text, file), file)
  const { cookie, cookieFile, tls } = (raw['distribution'] as { beam?: RawConfig } | undefined)?.beam ?? {}
  const [, variable] = /^\$\{(\w+)\}$/.exec(String(cookie)) ?? []
  const anyCookie = variable === undefined ? {} : { [variable]: 'any' }
  const parsed = parseScheduledConfig(raw, { file, env: { ...DUMMY_VARIABLES, ...env, ...anyCookie } })
  const useVariable = 'Use cookie: "${RELEASE_COOKIE}".'
  const noFiles = (what: string, advice: string) =>
    deployError(file, `${what} cannot be deployed, because the bundle has no other files. ${advice}`)
  const useHandler = 'To deploy files, write your own handler: see docs/guides/scheduled.md#on-lambda-or-workers.'
  if (cookieFile !== undefined) throw noFiles('cookieFile', `${useVariable} ${useHandler}`)
  if (variable === undefined) {
    throw deployError(file, `a literal cookie would be readable in the CloudFormation template. ${useVariable}`)
  }
  if (tls !== undefined) throw noFiles('tls', useHandler)
  for (const { kind, options } of sourcesOf(raw)) {
    if (NOT_SCHEDULED.has(kind)) {
      throw deployError(file, `a controller on Lambda cannot query the ${kind} source. Use a different source.`)
    }
    if (isPlugin(kind)) throw noFiles(`the plugin ${kind}`, useHandler)
    const fileOption = Object.keys(options).find((option) => option.endsWith('File'))
    if (fileOption !== undefined) throw noFiles(`${fileOption} of the ${kind} source`, useHandler)
  }
  return deploymentOf(raw, parsed, file)
}

function deploymentOf(raw: RawConfig, parsed: FunctionConfig, file: string): Deployment {
  const config = JSON.stringify(raw)
  const bytes = Buffer.byteLength(config)
  if (bytes > MAX_BYTES) {
    throw deployError(file, `the config is ${bytes} bytes as JSON, and Lambda has room for at most ${MAX_BYTES} bytes.`)
  }
  const parsedSources = Object.values(parsed.topologies).flatMap((topology) => topology.sources)
  const sources = sourcesOf(raw)
  const [obstacle] = lambdaErrors(raw, file)
  if (obstacle !== undefined) throw obstacle
  const warnings = reviewDeployed(raw, parsed, file)
  return {
    config,
    variables: variablesOf(config).filter((name) => !OWN_VARIABLE.test(name)),
    sources,
    tables: tablesOf(sources, file),
    longestAskMs: Math.max(
      0,
      ...parsedSources.map(({ options: { timeout } }) => (typeof timeout === 'number' ? timeout : 0)),
    ),
    isOpen: parsed.auth === 'none',
    ...(warnings.length > 0 && { warnings }),
  }
}

function tablesOf(sources: readonly DeployedSource[], file: string): string[] {
  const tables = sources.flatMap(({ kind, options: { store, table, region, endpoint } }) => {
    if (kind !== 'registry') return []
    if (store !== 'dynamodb') {
      const problem = typeof store === 'string' ? `cannot use store: ${store}` : 'needs a store'
      throw deployError(file, `a registry on Lambda ${problem}. Set store: dynamodb and table: "${OWN_TABLE}".`)
    }
    // The stack creates the table in the function's own region.
    if (region !== undefined || endpoint !== undefined) {
      throw deployError(file, 'a registry on Lambda cannot set region or endpoint. Remove them.')
    }
    const name = String(table)
    if (name !== OWN_TABLE && name.includes('${')) {
      throw deployError(file, `the table name ${name} contains a variable. Use a literal name, or ${OWN_TABLE}.`)
    }
    return [name]
  })
  return [...new Set(tables)]
}

function deployError(file: string, problem: string): RollcallError {
  return new RollcallError('config', `${file}: ${problem}`)
}
