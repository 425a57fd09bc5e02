import type { Member } from '../../core/model/member.ts'
import { problem } from '../http/problem.ts'

const META = 'meta.'

/**
 * Reads which members a caller wants, as in `?meta.zone=a&status=up`. All names must fit, and one of the values of each name. Undefined if the caller
 * wants the plain list. Throws `bad_query`.
 */
export function selectionOf(query: Readonly<Record<string, string[]>>): ((member: Member) => boolean) | undefined {
  const { status: statuses, times } = query
  if (statuses?.some((status) => status !== 'up' && status !== 'leaving')) {
    throw problem('bad_query', '?status= with up or leaving, got another text')
  }
  if (times !== undefined && times.join() !== 'true') throw problem('bad_query', '?times=true, got another text')
  const labels = Object.entries(query).filter(([name]) => name.startsWith(META))
  if (labels.length === 0 && (statuses ?? times) === undefined) return undefined
  return ({ status, meta }) =>
    (statuses?.includes(status) ?? true) &&
    labels.every(([name, values]) => values.some((value) => value === meta?.[name.slice(META.length)]))
}
