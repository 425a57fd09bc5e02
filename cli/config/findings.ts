// Lists all that must change in a config, and its warnings, without running it. Its host may have other variables
// than this shell, so the value of an unset one is not checked.
import type { ErrorInfo, RollcallError } from '../../core/common/error.ts'
import { fieldsOf } from '../../core/common/json.ts'
import { AUTH_LOCAL, AUTH_MISSING } from '../../core/config/auth.ts'
import { configSchema } from '../../core/config/config.ts'
import { functionConfigSchema, functionSourceSchemas, topologyConfigs } from '../../core/config/function-config.ts'
import { reviewConfig } from '../../core/config/review.ts'
import { sourceSchemas } from '../../core/config/source-kinds.ts'
import { isOptionError, locatedError } from '../../core/config/text/error-position.ts'
import { configError, valueAt } from '../../core/schema/errors.ts'
import { awsSources } from '../../core/sources/aws-sources.ts'
import { functionPart, requireMap } from '../deploy/function-config.ts'
import { lambdaErrors } from '../deploy/lambda-limits.ts'
import { isFunctionConfig, sourceKindsOf } from '../project/function-config.ts'
import type { FunctionHost } from '../project/function-project.ts'
import { literalSecretErrors, literalSecretWarnings } from '../deploy/literal-secrets.ts'

/** What runs a config. `scheduled` is a controller on Lambda, and `serverless` a function on Lambda or Workers. */
export type ConfigHost = FunctionHost | 'scheduled' | 'serverless'

/** The findings about a config. */
export interface Findings {
  /** What must change. */
  readonly errors: readonly ErrorInfo[]
  readonly warnings: readonly ErrorInfo[]
}

interface FindingOptions {
  readonly file: string
  readonly env: NodeJS.ProcessEnv
  /** @default an agent, or `rollcall serve` */
  readonly host?: ConfigHost | undefined
}

interface ParsedTopologies {
  readonly topologies: Parameters<typeof topologyConfigs>[0]
}

/** The kinds of source that a function can query, with the schemas of their options. */
export const functionSources = { ...functionSourceSchemas, ...awsSources }

/** Checks a config as it is written. Throws `config` if it is not a map, or has an invalid `${…}`. */
export function listFindings(written: unknown, options: FindingOptions): Findings {
  const { file, env } = options
  const locate = (error: unknown) => locatedError(error, written, { file, env }) as RollcallError
  try {
    const { errors, warnings } = check(written, options)
    return { errors: errors.map(locate), warnings }
  } catch (error) {
    throw locate(error)
  }
}

function check(written: unknown, { file, env, host }: FindingOptions): Findings {
  const isDeployed = host !== undefined && host !== 'serve'
  const isFunctionOnly = isDeployed && host !== 'scheduled'
  const raw = isFunctionOnly ? functionPart(requireMap(written, file)) : written
  const unset = new Set<string>()

  function standIn(name: string): string {
    unset.add(name)
    return name
  }

  function isUnknown(value: unknown): boolean {
    return typeof value === 'string' && [...unset].some((name) => value.includes(`\${${name}}`))
  }

  const accepted = isFunctionOnly
    ? { schema: functionConfigSchema(functionSources), sources: functionSources }
    : { schema: configSchema, sources: sourceSchemas }
  const review = reviewConfig<ParsedTopologies>(raw, { file, env, standIn, ...accepted })
  const auth = checkAuth(raw, { file, env, host })
  const uncertainSecrets = isDeployed ? literalSecretWarnings(raw, file) : []
  return {
    errors: [
      ...review.errors.filter(({ issue, path }) => issue === undefined || !isUnknown(valueAt(raw, path))),
      ...sourceErrors(review.parsed, { file, sources: accepted.sources }),
      ...auth.errors,
      ...(isDeployed ? literalSecretErrors(raw, file) : []),
      ...(host === 'lambda' || host === 'scheduled' ? lambdaErrors(raw, file) : []),
    ],
    warnings: [
      ...review.warnings,
      ...auth.warnings,
      ...uncertainSecrets.map((message) => ({ code: 'literal_secret', message })),
    ],
  }
}

/** Finds a second registry, and two sources with one name. */
function sourceErrors(
  parsed: ParsedTopologies | undefined,
  { file, sources }: { file: string; sources: Parameters<typeof topologyConfigs>[2] },
): RollcallError[] {
  try {
    topologyConfigs(parsed?.topologies ?? {}, file, sources)
    return []
  } catch (error) {
    if (!isOptionError(error)) throw error
    return [error]
  }
}

function checkAuth(raw: unknown, { file, env, host }: FindingOptions): Findings {
  const { auth } = fieldsOf(raw)
  if (auth === 'local' && (host === 'worker' || host === 'lambda')) {
    return { errors: [configError(file, ['auth'], AUTH_LOCAL)], warnings: [] }
  }
  if (auth !== undefined || host === 'scheduled') return { errors: [], warnings: [] }
  const error = configError(file, [], AUTH_MISSING)
  const isServed = (host !== undefined && host !== 'serverless') || sourceKindsOf(raw).includes('registry')
  if (isServed) return { errors: [error], warnings: [] }
  // Such a config may also be for `rollcall look`, or for a program's own agent.
  const warnings = isFunctionConfig(raw, env) ? [{ code: 'auth_not_configured', message: error.message }] : []
  return { errors: [], warnings }
}
