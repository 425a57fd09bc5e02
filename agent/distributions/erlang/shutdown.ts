// Tells the orderly shutdown of a node (SIGTERM, `init:stop`) from a crash. Both only close its connections.
import type { Connection } from '../../../beam/connection.ts'
import { isAtom } from '../../../beam/etf/term.ts'
import { monitor } from '../../../beam/gen.ts'
import type { Log } from '../../../runtime/log.ts'

// In a shutdown, a watcher may not run again before its connection ends. The VM itself reports the end of this process,
// which the kernel stops just before the distribution.
const ENDS_BEFORE_DISTRIBUTION = 'erl_signal_server'

/** Calls `listener` before the connection ends, if its node shuts down in order. */
export function onShutdown(connection: Connection, listener: () => void): void {
  monitor(connection, { node: connection.peer, name: ENDS_BEFORE_DISTRIBUTION }, (reason) => {
    if (isAtom(reason, 'shutdown')) listener()
  })
}

/** Warns if the connection is lost without a shutdown. The node may be back before any dial has failed. */
export function warnOfCrash(connection: Connection, isShuttingDown: () => boolean, log: Log): void {
  const { peer: node } = connection
  connection.onEnd(({ code }) => {
    if (code !== 'connection_lost' || isShuttingDown()) return
    log.warn({ node, code }, `lost the connection to ${node} without a shutdown: it has crashed, or was cut off`)
  })
}
