// Finds all that is wrong with a config, on every host. A value that rollcall would misread is an error. A value with
// which it does what was meant, but that deserves a look, is a warning: the host that runs the config logs it.
import type * as z from 'zod/mini'
import type { RollcallError } from '../common/error.ts'
import {
  type ConfigPath,
  configError,
  configMessage,
  describeGot,
  explainIssues,
  innermost,
  type OptionErrorFields,
} from '../schema/errors.ts'
import type { ConfigWarning, Finding } from './findings.ts'
import { checkNodeLists } from './node-lists.ts'
import { parseTyped } from './text/coerce.ts'
import { type CheckedOrigin, interpolate } from './text/interpolation.ts'
import { fileAt, positionOf } from './text/positions.ts'
import { checkTopologies } from './topology-checks.ts'
import { checkValues } from './value-checks.ts'

/** Where a config is from, and what its host accepts. */
export interface ReviewOptions<Parsed> extends CheckedOrigin {
  readonly schema: z.ZodMiniType<Parsed>
  /** The options of each kind of source in `schema`. */
  readonly sources: Readonly<Record<string, unknown>>
}

type OptionError = RollcallError & OptionErrorFields

/** The result of {@link reviewConfig}. */
interface Review<Parsed> {
  /** Undefined unless the schema accepts the config. */
  readonly parsed: Parsed | undefined
  /** At most one for each option. The most likely cause is first. */
  readonly errors: readonly OptionError[]
  readonly warnings: readonly ConfigWarning[]
}

// More would scroll the first ones out of sight.
const MAX_ERRORS = 20

/** Replaces `${NAME}` in `raw` and validates the result. Throws `config` with the file, the option and the problem. */
export function validate<Parsed>(
  raw: unknown,
  options: ReviewOptions<Parsed>,
): { parsed: Parsed; warnings: readonly ConfigWarning[] } {
  const { parsed, errors, warnings } = reviewConfig(raw, options)
  if (errors[0] !== undefined) throw errors[0]
  return { parsed: parsed as Parsed, warnings }
}

/** Like {@link validate}, but returns the errors. It throws only if `raw` is not a map, or a variable is unusable. */
export function reviewConfig<Parsed>(raw: unknown, options: ReviewOptions<Parsed>): Review<Parsed> {
  const { file, schema, sources } = options
  if (typeof raw !== 'object' || raw === null || Array.isArray(raw)) {
    throw configError(file, [], `expected a map with the key topologies, ${describeGot(raw, [])}`)
  }
  const given = interpolate(raw, options)
  // These read the strings, some of which `parseTyped` turns into lists and numbers.
  const ofValues = [...checkValues({ ...options, raw, given }), ...checkNodeLists(raw, given)]
  const { data: parsed, error } = parseTyped(schema, given, raw)
  const findings = [...ofValues, ...checkTopologies(given, sources)]
  const refused = findings.filter(({ code }) => code === 'config').slice(0, MAX_ERRORS)
  const errors = [
    ...refused.map(({ path, sentence }) => configError(file, path, sentence)),
    ...explainEach(error?.issues ?? [], raw, file),
  ]
  const warningOf = ({ code, path, sentence }: Finding): ConfigWarning => ({
    code,
    path,
    message: configMessage(fileAt(file, positionOf(raw, path)), path, sentence),
  })
  return {
    parsed,
    errors: byOption(errors).map(([first]) => first),
    warnings: findings.filter(({ code }) => code !== 'config').map(warningOf),
  }
}

/** An unknown key comes first, because it is often the misspelled form of a required one. */
function explainEach(issues: readonly z.core.$ZodIssue[], raw: unknown, file: string): OptionError[] {
  const inner = issues.flatMap(innermost)
  const { unknown = [], others = [] } = Object.groupBy(inner, ({ code }) =>
    code === 'unrecognized_keys' ? 'unknown' : 'others',
  )
  return byOption([...unknown, ...others]).map((own) => explainIssues(file, own, raw))
}

function byOption<Item extends { path: ConfigPath }>(items: readonly Item[]): [Item, ...Item[]][] {
  const groups = Map.groupBy(items, ({ path }) => JSON.stringify(path))
  return [...groups.values()].slice(0, MAX_ERRORS) as [Item, ...Item[]][]
}
