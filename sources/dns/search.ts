import { RollcallError } from '../../core/common/error.ts'
import type { EmptyReason, ParsedResponse } from '../../core/sources/outcome.ts'
import type { FindName } from './lookup.ts'

interface SearchOptions {
  /** The full names to try for the query, in order. */
  readonly names: readonly string[]
  readonly timeoutMs: number
  readonly find: FindName
}

/**
 * Finds the members of the first name that has records. As in glibc and Go, a name that fails does not end the search. Throws if one fails
 * and no other exists.
 */
export async function search(query: string, { names, timeoutMs, find }: SearchOptions): Promise<ParsedResponse> {
  const allEmptyReasons: EmptyReason[] = []
  const warnings: string[] = []
  let failure: RollcallError | undefined
  let remainingMs = timeoutMs
  for (const [index, name] of names.entries()) {
    // Each name but the last gets half of the remaining time, so that a silent server cannot use it all.
    const ms = index === names.length - 1 ? remainingMs : remainingMs / 2
    try {
      const found = await find(name, ms)
      const reasonsSoFar = found.emptyReasons ?? []
      const hasRecords = found.members.length > 0 || (found.warnings.length > 0 && reasonsSoFar.length === 0)
      if (hasRecords) return name === query ? found : { ...found, note: `${query} was found as ${name}` }
      allEmptyReasons.push(...reasonsSoFar)
      warnings.push(...found.warnings)
      // The name exists as written, so it is not an abbreviation of another name.
      if (name === query && reasonsSoFar.some(({ code }) => code !== 'dns_nxdomain')) break
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error
      failure ??= error
      warnings.push(error.message)
      if (error.code === 'dns_timeout') remainingMs -= ms
    }
  }
  // The name that failed may be the right one, unless another one exists.
  if (failure !== undefined && allEmptyReasons.every(({ code }) => code === 'dns_nxdomain')) throw failure
  const reasons = warnings.length === 0 ? [] : allEmptyReasons.map(({ reason }) => reason)
  return { members: [], emptyReasons: allEmptyReasons, warnings: [...warnings, ...reasons] }
}
