// `GET …/health?strict` puts the verdict into the HTTP status, which is all that many uptime monitors read. With
// `members`, a monitor states the size that it expects, because a registry cannot tell dead nodes from a scale-down.
import { excerpt } from '../../core/common/excerpt.ts'
import { problem } from '../http/problem.ts'

/** Failed Dependency. Hosts and alert rules would count a 5xx as a failure of the function itself. */
export const NOT_CONNECTED_STATUS = 424

/** Throws `bad_query` for a key that is a typo of one of the two. Any other may be a monitor's cache buster. */
export function refuseMistypedKeys(keys: readonly string[]): void {
  const mistyped = keys.find((key) => /strict|member/i.test(key) && key !== 'strict' && key !== 'members')
  if (mistyped === undefined) return
  throw problem('bad_query', `Unknown query parameter ${excerpt(mistyped)}. Write the query as ?strict&members=3.`)
}

/** Parses the value of `?strict`. Throws `bad_query`, because a typo must not silence a monitor. */
export function parseStrict(value = 'false'): boolean {
  if (/^(true|1|)$/i.test(value)) return true
  if (/^(false|0)$/i.test(value)) return false
  throw problem('bad_query', 'Invalid ?strict=. Use true or false.')
}

/** Parses the value of `?members`. Throws `bad_query`, for the same reason. */
export function parseExpectedMembers(value = '0'): number {
  if (/^\d{1,9}$/.test(value)) return Number(value)
  throw problem('bad_query', 'Invalid ?members=. Use the number of members that must be up, such as 3.')
}
