// A plugin's code goes on running between its calls: in timers, in the listeners of its sockets, in promises that it does not await. An error there
// reaches no caller. So all of a plugin's code runs in an asynchronous context, which those callbacks inherit, and the handler of an uncaught error can
// ask whose it is. Only the command installs such a handler (cli/terminal/own-process.ts). A program that embeds an
// agent keeps its own.
import { AsyncLocalStorage } from 'node:async_hooks'

/** The asynchronous context of one configured plugin. */
export interface PluginScope {
  /** Runs the plugin's code. */
  run<Result>(work: () => Result): Result
  /** Runs the plugin's code for a lookup. An unhandled error rejects the lookup that is running, or else the next one. */
  call<Result>(work: () => Result | Promise<Result>, signal: AbortSignal): Promise<Result>
  /** Takes an error that the plugin did not handle. */
  fail(error: unknown): void
}

const current = new AsyncLocalStorage<PluginScope>()

/** The scope of the plugin that has started the running code. Undefined in rollcall's own code. */
export function currentPlugin(): PluginScope | undefined {
  return current.getStore()
}

/** Creates a scope. `report` gets an unhandled error, and returns the error for the lookup. While that waits for a lookup, others are dropped. */
export function createPluginScope(report: (error: unknown) => Error): PluginScope {
  const running = new Set<(error: Error) => void>()
  let waiting: Error | undefined

  const scope: PluginScope = {
    run: (work) => current.run(scope, work),

    async call(work, signal) {
      const { promise: failed, reject } = Promise.withResolvers<never>()
      const earlier = waiting
      waiting = undefined
      if (earlier !== undefined) throw earlier
      // Nobody waits for a lookup that has timed out.
      const end = () => running.delete(reject)
      running.add(reject)
      signal.addEventListener('abort', end)
      try {
        return await Promise.race([failed, scope.run(async () => await work())])
      } finally {
        end()
        signal.removeEventListener('abort', end)
      }
    },

    fail(error) {
      if (waiting !== undefined) return
      const reported = report(error)
      if (running.size === 0) waiting = reported
      for (const reject of running) reject(reported)
    },
  }
  return scope
}
