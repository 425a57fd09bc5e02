import { RollcallError } from '../../../core/common/error.ts'
import {
  membersOf,
  type KubernetesNaming,
  type ObjectReading,
  readObject,
} from '../../../core/sources/kubernetes-members.ts'
import { type Outcome, outcomeOf } from '../../../core/sources/outcome.ts'

/** The objects that the API server lists now, as nodes. */
export interface ObjectStore {
  /** Adds or replaces an object. Throws `too_many`. */
  set(object: unknown): void
  delete(name: string): void
  /** The nodes of all objects. The result is the same object until something changes. */
  read(): Outcome
}

// Five times the default of `maxMembers`. With more entries the selector is probably wrong.
const MAX_ENTRIES = 50_000

/** Creates an empty store. */
export function createObjectStore(naming: KubernetesNaming): ObjectStore {
  const readings = new Map<string, ObjectReading>()
  let entries = 0
  let result: Outcome | undefined

  function remove(name: string): void {
    const reading = readings.get(name)
    if (reading === undefined) return
    entries -= sizeOf(reading)
    readings.delete(name)
    result = undefined
  }

  return {
    set(object) {
      const reading = readObject(object, naming)
      remove(reading.name)
      entries += sizeOf(reading)
      readings.set(reading.name, reading)
      result = undefined
      if (entries <= MAX_ENTRIES) return
      const message = `Kubernetes lists more than ${MAX_ENTRIES} endpoints. Narrow the selector.`
      throw new RollcallError('too_many', message)
    },
    delete: remove,
    read: () => (result ??= outcomeOf(membersOf(readings.values(), naming))),
  }
}

/** An object without endpoints needs memory too. */
function sizeOf({ candidates, warnings }: ObjectReading): number {
  return Math.max(1, candidates.length + warnings.length)
}
