// The cookies of a controller. With `cookieFile` the cookie can change while nodes with the previous one still run.
//
// Invariant: a previous cookie is kept exactly as long as a node that may be running has it, and only in memory.
import type { BeamConfig } from '../../core/config/config.ts'
import { describeError } from '../../core/common/error.ts'
import type { Log } from '../../runtime/log.ts'
import { emitEvent } from '../../runtime/emit-event.ts'
import { readCookieFile } from '../config/cookie-file.ts'

/** Whether a node that may be running has this cookie. */
type IsInUse = (cookie: string) => boolean

/** The cookies that a controller accepts and tries. */
export type Cookies = ReturnType<typeof createCookies>

/** Creates the cookies of one controller. Throws `config` if its `cookieFile` cannot be read. */
export function createCookies({ cookie, cookieFile: file }: BeamConfig, log: Log, read = readCookieFile) {
  /** The cookies that the file can stand for: see `readCookieFile`. */
  let current: readonly [string, ...string[]] = file === undefined ? [cookie] : read(file)
  let previous: readonly string[] = []
  let isUnreadable = false

  /** Returns whether it has dropped a previous cookie. */
  function dropUnused(isInUse: IsInUse): boolean {
    if (previous.every(isInUse)) return false
    previous = previous.filter(isInUse)
    log.info({}, 'previous cookie no longer accepted: no running node has it')
    return true
  }

  /** Reads the file again, if there is one. Returns whether the cookie has changed. */
  function reload(isInUse: IsInUse): boolean {
    if (file === undefined) return false
    try {
      const next = read(file)
      isUnreadable = false
      if (next.every((each) => current.includes(each))) return false
      previous = [...current, ...previous].filter((each) => !next.includes(each) && isInUse(each))
      current = next
      emitEvent(
        log,
        { type: 'cookie_changed' },
        `The cookie in ${file} has changed. Nodes that have the previous one stay connected to each other.`,
      )
      return true
    } catch (error) {
      if (!isUnreadable)
        emitEvent(
          log,
          { type: 'cookie_unreadable' },
          `${describeError(error).message} The controller keeps the current cookie.`,
        )
      isUnreadable = true
      return false
    }
  }

  return {
    /** The current cookie first. */
    all: (): readonly [string, ...string[]] => [...current, ...previous],
    /** The open challenges of all handshakes with these cookies. See `HandshakeOptions`. */
    challenges: new Set<number>(),
    dropUnused,
    reload,

    /** The label of a cookie in reports, such as `previous cookie`. Undefined if it is the current cookie. */
    labelOf(cookie: string): string | undefined {
      const age = previous.indexOf(cookie)
      if (age >= 0) return age === 0 ? 'previous cookie' : `previous cookie ${age + 1}`
      return cookie === current[0] ? undefined : 'cookie with another line ending'
    },

    /** Call it when a node has accepted a cookie. */
    noteAccepted(cookie: string, isInUse: IsInUse): void {
      // The file may have changed during the handshake.
      if (!current.includes(cookie) && !previous.includes(cookie)) previous = [cookie, ...previous]
      if (current.includes(cookie) && !isInUse(current[0]))
        current = [cookie, ...current.filter((each) => each !== cookie)]
    },
  }
}

/** Calls `attempt` with each cookie until the peer accepts one. Rejects with the last error. */
export async function withEachCookie<Result>(
  [cookie = '', ...others]: readonly string[],
  attempt: (cookie: string) => Promise<Result>,
): Promise<Result> {
  try {
    return await attempt(cookie)
  } catch (error) {
    if (others.length === 0 || describeError(error).code !== 'cookie_rejected') throw error
    return await withEachCookie(others, attempt)
  }
}
