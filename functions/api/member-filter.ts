import type { Member } from '../../core/model/member.ts'
import { problem } from '../http/problem.ts'

const META = 'meta.'

/**
 * Parses a filter such as `?meta.zone=a&status=up`. A member must match every parameter, and any one of the values of a repeated parameter.
 * Returns undefined if the caller wants the plain list. Throws `bad_query`.
 */
export function parseMemberFilter(
  query: Readonly<Record<string, string[] | undefined>>,
): ((member: Member) => boolean) | undefined {
  const { status: statuses, times } = query
  if (statuses?.some((status) => status !== 'up' && status !== 'leaving')) {
    throw problem('bad_query', 'Invalid ?status=. Use up or leaving.')
  }
  if (times !== undefined && times.join() !== 'true') throw problem('bad_query', 'Invalid ?times=. Use ?times=true.')
  const labels = Object.entries(query).filter(([name]) => name.startsWith(META))
  if (labels.length === 0 && (statuses ?? times) === undefined) return undefined
  return ({ status, meta }) =>
    (statuses?.includes(status) ?? true) &&
    labels.every(([name, values]) => values?.some((value) => value === meta?.[name.slice(META.length)]))
}
