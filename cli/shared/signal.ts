import type { Log } from '../../runtime/log.ts'

const CODES: Partial<Record<NodeJS.Signals, number>> = { SIGINT: 130, SIGTERM: 143 }

let isListening = false
let onSignal = (signal: NodeJS.Signals): void => process.exit(CODES[signal])

/**
 * Ends the process at Ctrl-C with the exit code 130, and at SIGTERM with 143. Without this, the first process of a container ignores both.
 */
export function endAtSignal(): void {
  if (isListening) return
  isListening = true
  // Never replace the listener itself: Node would drop a signal that arrives at that moment, and the process would never end.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => onSignal(signal))
}

/** Resolves at the first SIGINT or SIGTERM. A second signal ends the process at once with the exit code 130. */
export function untilSignal(log: Log): Promise<void> {
  endAtSignal()
  return new Promise((resolve) => {
    onSignal = (signal) => {
      onSignal = () => process.exit(CODES.SIGINT)
      log.info({ signal }, 'stopping; a second signal stops at once')
      resolve()
    }
  })
}
