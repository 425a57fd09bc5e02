// Tells whether a peer's port accepts connections. The client runs on any runtime, so Node's module is looked up here,
// and not imported.
//
// Invariant: a probe sends no byte, and ends each connection in order. To destroy one with unread data would reset it,
// and that is an `error` event in a server that greets, which ends a process without a handler.
import type * as Net from 'node:net'
import type { ProbeResult } from '../../core/protocol/live.ts'
import type { HostPort } from '../../core/common/host-port.ts'
import { backgroundClock, type Clock } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/with-timeout.ts'

/** How a probe waits, and what ends it early. */
export interface ProbeOptions {
  readonly clock: Clock
  readonly signal: AbortSignal
}

type ConnectError = NodeJS.ErrnoException & { readonly errors?: readonly NodeJS.ErrnoException[] }

// The kernel repeats a lost packet only after a second, so each step starts another connection. In a process that was
// busy, a single timer would also fire before the connection is noticed.
const STEPS = 4
const STEP_MS = 125
// A server on Node.js gets an error if it greets just as the connection ends, and most greet right after the accept.
const GREETING_MS = 100
// How long a busy server has to end its side.
const LINGER_MS = 10_000
// Any other error, such as EMFILE or one of DNS, says nothing about the peer.
const NOBODY_LISTENS = new Set<unknown>(['ECONNREFUSED', 'EHOSTUNREACH'])

/** Whether this runtime has TCP sockets. */
export function canProbe(): boolean {
  return netModule() !== undefined
}

/** Connects to a port. A refusal, an unreachable host, or half a second of silence means `closed`. Never rejects. */
export async function probe({ host, port }: HostPort, { clock, signal }: ProbeOptions): Promise<ProbeResult> {
  const net = netModule()
  if (net === undefined) return 'unknown'
  const sockets: Net.Socket[] = []
  const { promise: result, resolve: settle } = Promise.withResolvers<ProbeResult>()
  // Silence may also be that of a slow DNS server.
  let isResolved = net.isIP(host) !== 0

  function attempt(socket: Net.Socket): void {
    sockets.push(socket)
    socket.on('lookup', () => (isResolved ||= sockets.length === 1))
    socket.on('error', (error: ConnectError) => settle(resultOf(error)))
    socket.on('connect', () => {
      settle('open')
      void endInOrder(socket)
    })
  }

  const run = async (ended: AbortSignal) => {
    try {
      for (let step = 0; step < STEPS && !ended.aborted; step++) {
        attempt(net.connect(port, host))
        await clock.sleep(STEP_MS, ended)
      }
      settle(isResolved && !ended.aborted ? 'closed' : 'unknown')
    } catch {
      // The runtime's permissions deny the connection.
      settle('unknown')
    }
    void abandon(sockets)
  }

  return await withTimeout({ ms: Infinity, clock, signal }, (ended) => {
    void run(ended)
    return result
  })
}

function netModule(): typeof Net | undefined {
  return globalThis.process?.getBuiltinModule?.('node:net')
}

/** A host name with several addresses has an error for each. */
function resultOf(error: ConnectError): ProbeResult {
  const { errors = [error] } = error
  return errors.some(({ code }) => NOBODY_LISTENS.has(code)) ? 'closed' : 'unknown'
}

async function endInOrder(socket: Net.Socket): Promise<void> {
  const closed = new AbortController()
  socket.on('close', () => closed.abort())
  socket.resume().unref()
  await backgroundClock.sleep(GREETING_MS, closed.signal)
  socket.end()
  await backgroundClock.sleep(LINGER_MS, closed.signal)
  socket.destroy()
}

/** It waits a step, because the kernel may have completed a connection that this process has yet to notice. */
async function abandon(sockets: readonly Net.Socket[]): Promise<void> {
  if (!sockets.some(({ connecting }) => connecting)) return
  await backgroundClock.sleep(STEP_MS, new AbortController().signal)
  for (const socket of sockets) if (socket.connecting) socket.destroy()
}
