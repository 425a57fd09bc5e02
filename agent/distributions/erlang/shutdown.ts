// Tells the orderly shutdown of a node (SIGTERM, `init:stop`) from a crash. Both only close its connections.
import { setTimeout as pause } from 'node:timers/promises'
import type { Connection } from '../../../beam/connection.ts'
import { isAtom } from '../../../beam/etf/term.ts'
import { monitor } from '../../../beam/gen.ts'
import type { Log } from '../../../runtime/log.ts'

// The VM itself reports the end of a process, even if a watcher does not run again. The kernel stops this one first,
// and then waits a second for its output. The report of a later one would be lost with the connection.
const STOPS_FIRST = 'kernel_safe_sup'
// The kernel also starts it last, so a node that calls a controller at boot does not have it yet.
const BOOT_POLL_MS = 250

/** Calls `listener` before the connection ends, if its node shuts down in order. */
export function onShutdown(connection: Connection, listener: () => void): void {
  if (connection.closed.aborted) return
  monitor(connection, { node: connection.peer, name: STOPS_FIRST }, (reason) => {
    if (isAtom(reason, 'shutdown')) listener()
    if (isAtom(reason, 'noproc')) void pause(BOOT_POLL_MS, undefined, { ref: false }).then(retry)
  })

  function retry(): void {
    onShutdown(connection, listener)
  }
}

/** Warns if the connection is lost without a shutdown. The node may be back before any dial has failed. */
export function warnOfCrash(connection: Connection, isShuttingDown: () => boolean, log: Log): void {
  const { peer: node } = connection
  connection.onEnd(({ code }) => {
    if (code !== 'connection_lost' || isShuttingDown()) return
    log.warn({ node, code }, `lost the connection to ${node} without a shutdown: it has crashed, or was cut off`)
  })
}
