// SIGHUP has two meanings. An operator or a service manager sends it to reload the config, and the kernel or the shell
// sends it when a terminal is closed. Node.js does not tell the sender, so this file watches the controlling terminal:
// a signal that comes together with its loss ends the process, and any other one reloads.
import { closeSync, constants, openSync } from 'node:fs'
import type { Log } from '../../runtime/log.ts'

const CHECK_MS = 1_000
// A shell can pass the signal on before its terminal is closed, or after it.
const TOGETHER_MS = 3_000
const EXIT_CODE = 129

/** Calls `reload` at each SIGHUP, unless the terminal of this process was closed. That ends the process. */
export function reloadAtHangup(reload: () => void, log: Log): void {
  // Windows has the signal only for a console that is closed.
  if (process.platform === 'win32') return
  let signalledAt = -Infinity
  let closedAt = Infinity
  let watching = hasTerminal() ? setInterval(endIfClosed, CHECK_MS).unref() : undefined

  function endIfClosed(): void {
    if (watching !== undefined && !hasTerminal()) {
      clearInterval(watching)
      watching = undefined
      closedAt = performance.now()
    }
    if (Math.abs(closedAt - signalledAt) > TOGETHER_MS) return
    log.info({ signal: 'SIGHUP' }, 'exiting, because the terminal was closed')
    process.removeAllListeners('SIGHUP')
    process.kill(process.pid, 'SIGHUP')
    // PID 1 in a container ignores a signal that has no handler.
    process.exit(EXIT_CODE)
  }

  process.on('SIGHUP', () => {
    signalledAt = performance.now()
    endIfClosed()
    reload()
  })
}

function hasTerminal(): boolean {
  try {
    closeSync(openSync('/dev/tty', constants.O_RDONLY | constants.O_NONBLOCK))
    return true
  } catch {
    return false // the device opens only while the process has a controlling terminal
  }
}
