// The command owns its process, which a library does not. Plugins run in that process too, so it makes sure that none of them can end it, keep it
// alive, or write into a JSON document. agent/plugins/scope.ts tells a plugin's code from rollcall's own.
import { inspect } from 'node:util'
import { currentPlugin } from '../../agent/plugins/scope.ts'
import { reserveStdout, writeStdout } from './print.ts'

// For connections that are closing, and for the cleanup of plugins. Without open handles, the process ends at once.
const EXIT_GRACE_MS = 1_000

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
