// The query of `GET …/health`. The verdict is also in the HTTP status, which is all that many uptime monitors read. A
// typo must not silence a monitor, so whatever looks like one is refused.
import { excerpt } from '../../core/common/excerpt.ts'
import { problem } from '../http/problem.ts'

/** Failed Dependency. Hosts and alert rules would count a 5xx as a failure of the function itself. */
export const NOT_CONNECTED_STATUS = 424

/** What a caller wants to know. */
export interface HealthQuery {
  /** Whether the HTTP status follows the verdict. */
  readonly isStrict: boolean
  /** How many members must be up. */
  readonly members: number
  /** The only group to judge. */
  readonly group: string | undefined
}

const KEYS = new Set(['strict', 'members', 'group'])

/** Throws `bad_query`. Ignores a key that resembles none of the three, because it may be a monitor's cache buster. */
export function parseHealthQuery(query: Partial<Record<string, string>>, isGrouped: boolean): HealthQuery {
  const mistyped = Object.keys(query).find((key) => /strict|member|group/i.test(key) && !KEYS.has(key))
  if (mistyped !== undefined) {
    throw problem('bad_query', `Unknown query parameter ${excerpt(mistyped)}. Use members, group or strict.`)
  }
  const { strict = 'true', members = '0', group } = query
  if (!/^(true|1||false|0)$/i.test(strict)) throw problem('bad_query', 'Invalid ?strict=. Use true or false.')
  if (!/^\d{1,9}$/.test(members)) {
    throw problem('bad_query', 'Invalid ?members=. Use the number of members that must be up, such as 3.')
  }
  if (group !== undefined && !isGrouped) {
    throw problem('bad_query', 'A group needs groupBy: basename in the topology, which this one lacks.')
  }
  if (group !== undefined && !/^[!-?A-~]{1,255}$/.test(group)) {
    throw problem('bad_query', "Invalid ?group=. Use the part of the nodes' names before the @, such as shop-42.")
  }
  return { isStrict: !/^(false|0)$/i.test(strict), members: Number(members), group }
}
