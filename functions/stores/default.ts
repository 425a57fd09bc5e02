import { RollcallError } from '../../core/common/error.ts'
import type { FunctionConfig, SourceConfig } from '../../core/config/function-config.ts'
import type { RegistryOptions } from '../../core/sources/registry.ts'
import type { Log } from '../../runtime/log.ts'
import type { SqliteStores } from './sqlite.ts'

type Topologies = FunctionConfig['topologies']

/** A registry as the config has it, and with its store. */
interface Choice {
  readonly written: SourceConfig
  readonly chosen: SourceConfig
}

/**
 * Creates the function that chooses the store of each registry whose config names none: `sqlite`, or `memory` with one
 * warning if there is no file that can be used, for example because another function uses it. It opens all files, so
 * that the function does not start with a wrong one, and throws `store_locked` and `store_not_opened` for a registry
 * whose config names `sqlite` or a file.
 *
 * A registry keeps its store in later calls. They throw `config` if its options have changed.
 */
export function createStoreChooser({
  sqlite,
  log,
}: {
  sqlite: SqliteStores
  log: Log
}): (topologies: Topologies) => Topologies {
  let choices = new Map<string, Choice>()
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

  function choose(written: SourceConfig): Choice {
    const store = storeOf(written.options as RegistryOptions)
    return { written, chosen: { ...written, options: { ...written.options, store } } }
  }

  return (topologies) => {
    // A config that is refused must leave no choice behind.
    const next = new Map(choices)
    const entries = Object.entries(topologies).map(([name, topology]) => {
      const sources = topology.sources.map((source) => {
        if (source.kind !== 'registry') return source
        const choice = next.get(name) ?? choose(source)
        requireUnchanged(name, choice.written, source)
        next.set(name, choice)
        return choice.chosen
      })
      return [name, { ...topology, sources }] as const
    })
    choices = next
    return Object.fromEntries(entries)
  }
}

/** The message has no values, because a URL may contain a password. */
function requireUnchanged(topology: string, before: SourceConfig, after: SourceConfig): void {
  const keys = Object.keys({ ...before.options, ...after.options })
  const changed = keys.filter((key) => before.options[key] !== after.options[key])
  if (before.id !== after.id) changed.push('name')
  if (changed.length === 0) return
  const fact = `topologies.${topology}: a change of the registry's ${changed.join(' and ')} needs a restart.`
  throw new RollcallError('config', `${fact} Restart rollcall serve, or undo the change.`)
}
