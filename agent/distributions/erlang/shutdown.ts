// Tells the orderly shutdown of a node (SIGTERM, `init:stop`) from a crash. Both only close its connections.
import type { Connection } from '../../../beam/connection.ts'
import { atom, isAtom, isTuple } from '../../../beam/etf/term.ts'
import { monitor } from '../../../beam/gen.ts'
import { call } from '../../../beam/rpc.ts'
import type { Log } from '../../../runtime/log.ts'

// The VM itself reports the end of a process, even if a watcher does not run again. The kernel stops this one first,
// and before OTP 29 then waits a second for its output. The report of a later one would be lost with the connection.
const STOPS_FIRST = 'kernel_safe_sup'

/** Calls `listener` before the connection ends, if its node shuts down in order or is already doing so. */
export function onShutdown(connection: Connection, listener: () => void): void {
  let hasBooted = false
  watch()

  function watch(): void {
    if (connection.closed.aborted) return
    monitor(connection, { node: connection.peer, name: STOPS_FIRST }, (reason) => {
      if (isAtom(reason, 'shutdown')) listener()
      if (isAtom(reason, 'noproc')) onMissing()
    })
  }

  // The process has either ended already, or not started yet: the kernel starts it after the wait for a controller.
  // A poll would miss a node that boots and stops within one interval.
  function onMissing(): void {
    // These calls fail if the connection ends or the peer is not an Erlang node. The connection's owner reports both.
    const ignore = () => undefined
    isStopping(connection).then((stopping) => stopping && listener(), ignore)
    if (!hasBooted) waitForKernel(connection).then(onBooted, ignore)
  }

  function onBooted(): void {
    hasBooted = true
    watch()
  }
}

/** Whether the connection's node has begun its shutdown. Rejects as `call` does. */
export async function isStopping(connection: Connection, signal?: AbortSignal): Promise<boolean> {
  const status = await call(connection, 'init', 'get_status', [], { signal })
  return isTuple(status, 2) && isAtom(status.elements[0], 'stopping')
}

/** A supervisor replies only after it has started all its children. */
async function waitForKernel(connection: Connection): Promise<void> {
  await call(connection, 'supervisor', 'count_children', [atom('kernel_sup')], { timeoutMs: Infinity })
}

/** Warns if the connection is lost without a shutdown. The node may be back before any dial has failed. */
export function warnOfCrash(connection: Connection, isShuttingDown: () => boolean, log: Log): void {
  const { peer: node } = connection
  connection.onEnd(({ code }) => {
    if (code !== 'connection_lost' || isShuttingDown()) return
    log.warn({ node, code }, `lost the connection to ${node} without a shutdown: it has crashed, or was cut off`)
  })
}
