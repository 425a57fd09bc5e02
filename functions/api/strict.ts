// `GET …/health?strict` puts the verdict into the HTTP status, which is all that many uptime monitors read.
import { problem } from '../http/problem.ts'

/** Failed Dependency. Hosts and alert rules would count a 5xx as a failure of the function itself. */
export const NOT_CONNECTED_STATUS = 424

/** Parses the value of `?strict`. Throws `bad_query`, because a typo must not silence a monitor. */
export function parseStrict(value = 'false'): boolean {
  if (/^(true|1|)$/i.test(value)) return true
  if (/^(false|0)$/i.test(value)) return false
  throw problem('bad_query', 'Invalid ?strict=. Use true or false.')
}
