import { basenamePattern } from './controller.ts'
import type { FunctionConfig, SourceConfig } from './function-config.ts'
import type { ConfigWarning, Warn } from './warnings.ts'

const ONE_GROUP =
  'it has no effect, because the sources list addresses and give all nodes the same basename. Use a source that lists node names, such as registry, or remove this option.'

/** Warns about each `groupBy` that can never find a second group. Only a controller asks the nodes for their names. */
export function groupWarnings(
  { topologies }: Pick<FunctionConfig, 'topologies'>,
  warn: Warn,
  { isController = false } = {},
): ConfigWarning[] {
  const hasFixedName = (source: SourceConfig) => source.takesBasename && !(isController && basenamePattern(source))
  return Object.entries(topologies)
    .filter(([, { groupBy, sources }]) => groupBy !== undefined && sources.every(hasFixedName))
    .filter(([, { sources }]) => new Set(sources.map(({ options }) => options.basename)).size === 1)
    .map(([name]) => warn('group_by_unused', ['topologies', name, 'groupBy'], ONE_GROUP))
}
