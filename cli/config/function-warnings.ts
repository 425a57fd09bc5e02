import { tooManyMistakes, warnIn } from '../../core/config/config.ts'
import { functionConfigSchema, functionSourceSchemas, topologyConfigs } from '../../core/config/function-config.ts'
import { parseTyped } from '../../core/config/text/coerce.ts'
import { isMistake, locatedError } from '../../core/config/text/error-position.ts'
import { interpolate } from '../../core/config/text/interpolation.ts'
import { requireUsable, valueWarnings } from '../../core/config/text/value-checks.ts'
import { type ConfigWarning, durationWarnings } from '../../core/config/warnings.ts'
import { explainIssues, innermost, valueAt } from '../../core/schema/errors.ts'
import { awsSources } from '../../core/sources/aws-sources.ts'

/** The kinds of source that a function can query, with the schemas of their options. */
export const functionSources = { ...functionSourceSchemas, ...awsSources }

// More would scroll the first ones out of sight.
const MAX_MISTAKES = 20

/**
 * Checks the part of a config that a function reads, and returns each mistake as a warning. The function has its own environment, so a value
 * with a variable is only checked if the variable has a default. `raw` is the whole file, which has the lines.
 */
export function functionWarnings(served: object, raw: unknown, file: string): ConfigWarning[] {
  const names = Array.from(JSON.stringify(served).matchAll(/\$\{(\w+)\}/g), ([, name = '']) => name)
  const origin = { file, env: Object.fromEntries(names.map((name) => [name, name])) }
  const isUnknown = (value: unknown) =>
    typeof value === 'string' &&
    [...value.matchAll(/\$\{(\w+)/g)].some(([, name = '']) => Object.hasOwn(origin.env, name))
  const schema = functionConfigSchema(functionSources)
  const warn = warnIn(raw, file)
  const warnings = durationWarnings(schema, served, warn)
  const mistakes: unknown[] = []
  try {
    const values = { ...origin, raw: served, given: interpolate(served, origin) }
    const parsed = parseTyped(schema, interpolate(served, origin), served)
    const issues = parsed.error?.issues.flatMap(innermost).filter(({ path }) => !isUnknown(valueAt(raw, path))) ?? []
    // A value that is not a duration also fails the check of its minimum. The first issue of each option names the cause.
    const byOption = [...Map.groupBy(issues, ({ path }) => JSON.stringify(path)).values()]
    mistakes.push(...byOption.slice(0, MAX_MISTAKES).map((own) => explainIssues(file, own, raw)))
    for (const warning of valueWarnings(values, warn)) warnings.push(warning)
    requireUsable(values)
    if (parsed.success) topologyConfigs(parsed.data.topologies, file, functionSources)
  } catch (error) {
    mistakes.push(error instanceof RangeError ? tooManyMistakes(file) : error)
  }
  const refused = mistakes.map((mistake) => {
    const error = locatedError(mistake, raw, origin)
    if (!isMistake(error)) throw error
    return { code: error.code, path: error.path, message: error.message }
  })
  // A number that is too small is not read at all.
  const paths = new Set(refused.map(({ path }) => JSON.stringify(path)))
  return [...refused, ...warnings.filter(({ path }) => !paths.has(JSON.stringify(path)))]
}
