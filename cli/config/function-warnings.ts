import { warnIn } from '../../core/config/config.ts'
import { functionConfigSchema, functionSourceSchemas, topologyConfigs } from '../../core/config/function-config.ts'
import { groupWarnings } from '../../core/config/group-warnings.ts'
import { registryWarnings } from '../../core/config/registry-warnings.ts'
import { parseTyped } from '../../core/config/text/coerce.ts'
import { isOptionError, locatedError } from '../../core/config/text/error-position.ts'
import { interpolate } from '../../core/config/text/interpolation.ts'
import { requireUsable, valueWarnings } from '../../core/config/value-checks.ts'
import { type ConfigWarning, durationWarnings } from '../../core/config/warnings.ts'
import { explainIssues, innermost, valueAt } from '../../core/schema/errors.ts'
import { awsSources } from '../../core/sources/aws-sources.ts'

/** The kinds of source that a function can query, with the schemas of their options. */
export const functionSources = { ...functionSourceSchemas, ...awsSources }

// More would scroll the first ones out of sight.
const MAX_ERRORS = 20

/**
 * Validates the part of a config that a discovery function reads, and returns each error as a warning. The function has its own environment, so
 * a value with a variable is checked only if the variable has a default. `raw` is the whole file, which has the line numbers.
 */
export function functionWarnings(functionConfig: object, raw: unknown, file: string): ConfigWarning[] {
  const names = Array.from(JSON.stringify(functionConfig).matchAll(/\$\{(\w+)\}/g), ([, name = '']) => name)
  const origin = { file, env: Object.fromEntries(names.map((name) => [name, name])) }
  const isUnknown = (value: unknown) =>
    typeof value === 'string' &&
    [...value.matchAll(/\$\{(\w+)/g)].some(([, name = '']) => Object.hasOwn(origin.env, name))
  const schema = functionConfigSchema(functionSources)
  const warn = warnIn(raw, file)
  const warnings = durationWarnings(schema, functionConfig, warn)
  const errors: unknown[] = []
  try {
    const values = { ...origin, raw: functionConfig, given: interpolate(functionConfig, origin) }
    const parsed = parseTyped(schema, interpolate(functionConfig, origin), functionConfig)
    const issues = parsed.error?.issues.flatMap(innermost).filter(({ path }) => !isUnknown(valueAt(raw, path))) ?? []
    // A value that is not a duration also fails the check of its minimum. The first issue of each option names the cause.
    const byOption = [...Map.groupBy(issues, ({ path }) => JSON.stringify(path)).values()]
    errors.push(...byOption.slice(0, MAX_ERRORS).map((own) => explainIssues(file, own, raw)))
    for (const warning of valueWarnings(values, warn)) warnings.push(warning)
    requireUsable(values)
    if (parsed.success) {
      const topologies = topologyConfigs(parsed.data.topologies, file, functionSources)
      warnings.push(...registryWarnings({ topologies, auth: parsed.data.auth }, warn))
      warnings.push(...groupWarnings({ topologies }, warn))
    }
  } catch (error) {
    errors.push(error)
  }
  const refused = errors.map((thrown) => {
    const error = locatedError(thrown, raw, origin)
    if (!isOptionError(error)) throw error
    return { code: error.code, path: error.path, message: error.message }
  })
  // A number that is rejected as too small needs no warning about its unit.
  const paths = new Set(refused.map(({ path }) => JSON.stringify(path)))
  return [...refused, ...warnings.filter(({ path }) => !paths.has(JSON.stringify(path)))]
}
