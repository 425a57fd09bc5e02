// The command owns its process, which a library does not, so it handles the signals and decides when to exit. Plugins run in that process too, and
// none of them may end it, keep it alive, or write into a JSON document. agent/plugins/scope.ts tells a plugin's code from rollcall's own.
import { inspect } from 'node:util'
import { currentPlugin } from '../../agent/plugins/scope.ts'
import type { Log } from '../../runtime/log.ts'
import { reserveStdout, writeStdout } from './print.ts'

// For connections that are closing, and for the cleanup of plugins. Without open handles, the process ends at once.
const EXIT_GRACE_MS = 1_000
const CODES: Partial<Record<NodeJS.Signals, number>> = { SIGINT: 130, SIGTERM: 143 }

let isListening = false
let onSignal = (signal: NodeJS.Signals): void => process.exit(CODES[signal])

/** Runs a command, and then ends the process with its exit code. With `isJson`, only the command itself can write to stdout. */
export async function runAsProcess(command: () => Promise<number>, { isJson }: { isJson: boolean }): Promise<void> {
  containPlugins()
  if (isJson) reserveStdout()
  const code = await command()
  process.exitCode = code
  setTimeout(() => void exitAfterOutput(code), EXIT_GRACE_MS).unref()
}

function containPlugins(): void {
  const exit = process.exit.bind(process)
  process.exit = (code) => {
    if (currentPlugin() !== undefined) throw new Error(`it called process.exit(${code ?? ''})`)
    return exit(code)
  }

  function onUnhandled(error: unknown): void {
    const plugin = currentPlugin()
    if (plugin !== undefined) return plugin.fail(error)
    // The state of the agent is unknown now, so the process ends, as it would without this handler.
    process.stderr.write(`Internal error. Please report this bug.\n${inspect(error)}\n`)
    exit(1)
  }
  process.on('uncaughtException', onUnhandled).on('unhandledRejection', onUnhandled)
}

/** `process.exit` drops the output that a slow reader has not taken yet. */
async function exitAfterOutput(code: number): Promise<void> {
  await new Promise((written) => writeStdout('', written))
  await new Promise((written) => process.stderr.write('', written))
  process.exit(code)
}

/** Exits with 130 on SIGINT and with 143 on SIGTERM. Without a handler, PID 1 in a container ignores both signals. */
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
