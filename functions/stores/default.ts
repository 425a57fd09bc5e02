import type { RollcallError } from '../../core/common/error.ts'
import type { FunctionConfig } from '../../core/config/function-config.ts'
import type { RegistryOptions } from '../../core/sources/registry.ts'
import type { Log } from '../../runtime/log.ts'
import type { SqliteStores } from './sqlite.ts'

type Topologies = FunctionConfig['topologies']

/**
 * Chooses the store of each registry whose config names none: `sqlite`, or `memory` with one warning if there is no file that can be used,
 * for example because another function uses it. Opens all files, so that the function does not start with a wrong one. Throws
 * `store_locked` and `store_not_opened` for a registry whose config names `sqlite` or a file.
 */
export function chooseStores(topologies: Topologies, { sqlite, log }: { sqlite: SqliteStores; log: Log }): Topologies {
  let isWarned = false

  function storeOf({ store, file }: RegistryOptions): RegistryOptions['store'] {
    if (store !== undefined && store !== 'sqlite') return store
    try {
      sqlite.prepare(file, log)
      return 'sqlite'
    } catch (error) {
      const { code, message } = error as RollcallError
      if (!/^store_(locked|not_opened)$/.test(code) || (store ?? file) !== undefined) throw error
      const result = 'Until then, this function keeps its registrations in memory, and a restart loses them.'
      if (!isWarned) log.warn({ type: code }, `${message} ${result}`)
      isWarned = true
      return 'memory'
    }
  }

  const chosen = Object.entries(topologies).map(([name, topology]) => {
    const sources = topology.sources.map((source) =>
      source.kind === 'registry'
        ? { ...source, options: { ...source.options, store: storeOf(source.options as RegistryOptions) } }
        : source,
    )
    return [name, { ...topology, sources }] as const
  })
  return Object.fromEntries(chosen)
}
