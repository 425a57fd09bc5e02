import type { RegistryOptions } from '../../core/sources/registry.ts'
import type { CachedSource } from './cached-source.ts'
import type { TopologyCache } from './topology-cache.ts'

type Store = NonNullable<RegistryOptions['store']>

/** Whether other instances may write to a store. Any other has one writer, whose cache gets each registration. */
export const IS_SHARED: Record<Store, boolean> = {
  memory: false,
  sqlite: false,
  'durable-object': false,
  dynamodb: true,
  postgres: true,
}

/** The topology's registry, if other instances may write to its store. Its cache may then lack a registration. */
export function sharedRegistryOf({ config, sources }: TopologyCache): CachedSource | undefined {
  const entry = config.sources.find(({ kind, options }) => kind === 'registry' && IS_SHARED[options.store as Store])
  return sources.find(({ id }) => id === entry?.id)
}
