// One request and its reply over a temporary mailbox, with a timeout. `erpc` calls (rpc.ts) and `gen_server` calls (gen.ts) are built on it.
import { RollcallError } from '../core/common/error.ts'
import { MAX_TIMER_MS } from '../runtime/clock.ts'
import type { Term } from './etf/term.ts'
import type { Channel, Mailbox, Signal } from './channel.ts'

/** Limits of one call to another node. */
export interface CallOptions {
  /**
   * Time limit for the reply in ms.
   * @default 5000 for `gen_server` calls, 15000 for `erpc` calls
   */
  readonly timeoutMs?: number | undefined
  /** Ends the call with the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

interface PendingRequest extends CallOptions {
  /** Describes the request in error messages. */
  readonly what: string
  readonly timeoutMs: number
  /** Sends the request. If it throws, the request fails with that error. */
  begin(mailbox: Mailbox): void
  /** Reads a signal: returns the reply, an error, or undefined to wait for the next signal. */
  receive(signal: Signal): Term | RollcallError | undefined
  /** Called when the request has settled, before the mailbox closes. */
  end?(mailbox: Mailbox): void
  /** Whether the mailbox stays open after the reply. */
  readonly keepsMailbox?: boolean
}

/**
 * Sends a request through a mailbox of its own. Settles with the first reply or error that `receive` returns. Rejects also with
 * `rpc_timeout`, the signal's reason, or the error that ended the connection.
 */
export function sendRequest(channel: Channel, request: PendingRequest): Promise<Term> {
  const { what, timeoutMs, signal, keepsMailbox = false } = request
  const { promise, resolve, reject } = Promise.withResolvers<Term>()
  if (channel.closed.aborted) return Promise.reject(channel.closed.reason as RollcallError)
  if (signal?.aborted === true) return Promise.reject(signal.reason as Error)
  let settled = false

  function settle(result: unknown, failure: boolean): void {
    if (settled) return
    settled = true
    clearTimeout(timer)
    signal?.removeEventListener('abort', onAbort)
    request.end?.(mailbox)
    if (failure || !keepsMailbox) mailbox.close()
    if (failure) reject(result)
    else resolve(result as Term)
  }

  const onAbort = () => settle(signal?.reason, true)
  const onTimeout = () =>
    settle(new RollcallError('rpc_timeout', `The call to ${what} timed out after ${timeoutMs} ms.`), true)
  const mailbox = channel.open((event) => {
    if (event.type === 'closed') settle(event.error, true)
    const result = request.receive(event)
    if (result !== undefined) settle(result, result instanceof RollcallError)
  })
  // A plain timer: withTimeout would add several promises to each of thousands of calls a second.
  const timer = setTimeout(onTimeout, Math.min(timeoutMs, MAX_TIMER_MS))
  signal?.addEventListener('abort', onAbort)
  try {
    request.begin(mailbox)
  } catch (error) {
    settle(error, true)
  }
  return promise
}
