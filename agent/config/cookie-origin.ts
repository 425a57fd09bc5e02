// A refused cookie is as often wrong on rollcall's side as on the node's: cron and systemd pass on few variables, and the cookie then comes from
// ~/.erlang.cookie without a word. So each message about a refused cookie says where rollcall got its own.
import type { BeamConfig } from '../../core/config/config.ts'
import { AnyCodeError, describeError } from '../../core/common/error.ts'
import { joinMessages } from '../../core/common/excerpt.ts'
import { traitsOf } from '../../core/model/dial-errors.ts'

/** The options that tell where a cookie came from. */
export type CookieOrigin = Pick<BeamConfig, 'cookieFile' | 'cookieOrigin'>

/** Says in one sentence where the cookie came from. */
export function describeCookieOrigin({ cookieFile, cookieOrigin }: CookieOrigin): string {
  return `rollcall's cookie comes from ${cookieFile ?? cookieOrigin ?? 'distribution.beam.cookie in the config'}.`
}

/** Adds the origin to an error about a cookie mismatch. Any other error stays as it is. */
export function withCookieOrigin(error: unknown, origin: CookieOrigin): unknown {
  const { code, message } = describeError(error)
  if (traitsOf(code).cause !== 'cookie') return error
  return new AnyCodeError(code, joinMessages([message, describeCookieOrigin(origin)]), { cause: error })
}
