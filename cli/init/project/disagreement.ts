// How `init` reports a setting to which the project's files give different values. It names the files and never the
// values, which can be secrets.
import { listNames } from '../../../core/common/excerpt.ts'

/** The value that a file gives to a setting. Undefined if it is not known, and so cannot be compared. */
export interface Claim {
  readonly file: string
  readonly value: string | undefined
}

/** The subject of a disagreement about `-name` and `-sname`. */
export const NAME_MODE = 'name mode (long or short)'

/** Whether the known values differ. */
export function differ(claims: readonly Claim[]): boolean {
  return new Set(claims.flatMap(({ value }) => value ?? [])).size > 1
}

/** Lists the files with a known value. */
export function listClaimants(claims: readonly Claim[]): string {
  return listNames([...new Set(claims.filter(({ value }) => value !== undefined).map(({ file }) => file))])
}

/** A warning if the values differ. `advice` says what `init` has assumed, or what to do. */
export function disagreementNotes(
  subject: string,
  claims: readonly Claim[],
  advice = 'Check which one production uses.',
): string[] {
  return differ(claims) ? [`The project disagrees about the ${subject}, in ${listClaimants(claims)}. ${advice}`] : []
}
