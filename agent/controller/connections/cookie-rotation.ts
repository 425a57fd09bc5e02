// Follows a cookie rotation. A handshake shows a node's cookie only at that moment: `erlang:set_cookie/1` changes it later, and keeps all connections.
// So each node without the current cookie is asked again every second. It responds with a hash, and no cookie is sent to it.
import { withTimeout } from '../../../runtime/with-timeout.ts'
import { hashOfCookie } from '../../distributions/erlang/preflight.ts'
import { isCookieInUse } from '../cluster-facts.ts'
import { handleOf, type NodeRecord } from '../node-record.ts'
import type { ClusterContext } from '../node-table.ts'
import type { HiddenConnections } from './hidden-connections.ts'

// The kubelet replaces a mounted Secret by renaming a symbolic link above it, which a watch on the file would miss.
const POLL_MS = 1_000
// A node that does not respond in this time keeps the cookie that it was last known to have.
const RESPONSE_MS = 1_000

/** Polls the cookie file, and the nodes that have another cookie, until the signal aborts. */
export async function followRotation(context: ClusterContext, connections: HiddenConnections): Promise<void> {
  const { table, cookies, clock, signal } = context
  for (await clock.sleep(POLL_MS, signal); !signal.aborted; await clock.sleep(POLL_MS, signal)) {
    if (cookies.reload((cookie) => isCookieInUse(cookie, table.records))) {
      connections.retryRejected()
      table.noteNewRules()
    }
    void refreshCookies(context)
  }
}

/** Asks each node that did not have the current cookie which one it has now. Never rejects. */
export async function refreshCookies({ table, cookies, clock, signal }: ClusterContext): Promise<void> {
  async function refresh(record: NodeRecord): Promise<void> {
    const handle = handleOf(record)
    const limit = { ms: RESPONSE_MS, signal, clock }
    const hash = await withTimeout(limit, async (callSignal) => await handle?.cookieHash(callSignal)).catch(
      () => undefined,
    )
    if (hash === undefined || handleOf(record) !== handle) return
    table.noteCookie(
      record,
      cookies.all().find((cookie) => hashOfCookie(cookie) === hash),
    )
  }

  const [current] = cookies.all()
  const outdated = [...table.records.values()].filter(
    ({ link, handshake, missedBeats }) => link.phase === 'open' && missedBeats < 2 && handshake?.cookie !== current,
  )
  await Promise.all(outdated.map(refresh))
}
