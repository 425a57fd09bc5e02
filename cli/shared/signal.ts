import type { Log } from '../../runtime/log.ts'

const CODES: Partial<Record<NodeJS.Signals, number>> = { SIGINT: 130, SIGTERM: 143 }

let isListening = false
let onSignal = (signal: NodeJS.Signals): void => process.exit(CODES[signal])

/**
 * Exits with 130 on SIGINT and with 143 on SIGTERM. Without a handler, PID 1 in a container ignores both signals.
 */
export function endAtSignal(): void {
  if (isListening) return
  isListening = true
  // Never replace the listener itself: Node would drop a signal that arrives at that moment, and the process would never end.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => onSignal(signal))
}

/** Resolves on the first SIGINT or SIGTERM. A second signal exits immediately with 130. */
export function untilSignal(log: Log): Promise<void> {
  endAtSignal()
  return new Promise((resolve) => {
    onSignal = (signal) => {
      onSignal = () => process.exit(CODES.SIGINT)
      log.info({ signal }, 'shutting down; a second signal exits immediately')
      resolve()
    }
  })
}
