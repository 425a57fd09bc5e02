import { existsSync } from 'node:fs'
import { RollcallError } from '../../../core/common/error.ts'
import type { FunctionConfig, SourceConfig } from '../../../core/config/function-config.ts'
import type { RegistryOptions } from '../../../core/sources/registry.ts'
import type { Log } from '../../../runtime/log.ts'

type Topologies = FunctionConfig['topologies']

/** A registry as the config has it, and with its store. */
interface Choice {
  readonly written: SourceConfig
  readonly chosen: SourceConfig
}

/**
 * Creates the function that chooses the store of each registry whose config names none: `sqlite`, or `memory` with one
 * warning if no file can be used, as in a read-only directory. It opens all files, so that the function does not start
 * with a wrong one. Throws `store_locked`, and `store_not_opened` unless it falls back to memory.
 *
 * A registry keeps its store in later calls. They throw `config` if its options have changed.
 */
export function createStoreChooser({
  sqlite,
  log,
}: {
  sqlite: { prepare(file: string | undefined, log: Log): unknown }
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
      const { code, message, cause } = error as RollcallError
      if (code !== 'store_not_opened' || (store ?? file) !== undefined || isOtherUsers(cause)) throw error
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

/** Another user's function may be running with such a file. A second registry beside it would split the cluster. */
function isOtherUsers(cause: unknown): boolean {
  const { code, path } = (cause ?? {}) as NodeJS.ErrnoException
  return code === 'EACCES' && path !== undefined && existsSync(path)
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
