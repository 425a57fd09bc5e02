// The limits of a distribution port. Anybody on the network can open a connection to it, so handshakes are bounded in number and in time.
import type { Socket } from 'node:net'
import { RollcallError } from '../core/common/error.ts'
import { createFrameReader, type FrameReader } from './socket.ts'
import { createTlsAcceptor, type TlsFiles } from './tls.ts'

/** An accepted socket that is ready for the handshake. */
export interface Incoming {
  readonly socket: Socket
  readonly reader: FrameReader
  /** The size of the length prefix of each handshake frame. */
  readonly headerBytes: 2 | 4
  /** Aborts when the handshake is dropped. */
  readonly signal: AbortSignal
}

/** What {@link createAcceptor} does with a socket. */
export interface AcceptorOptions {
  /** @default plain TCP */
  readonly tls?: TlsFiles | undefined
  readonly stepTimeoutMs: number
  /** Does the handshake. Once it resolves, it owns the socket, which no longer counts against the limit. */
  readonly handshake: (incoming: Incoming) => Promise<void>
  /** Called if TLS or the handshake fails. The socket is closed then. */
  readonly onFailure: (error: unknown, address: string | undefined) => void
}

/** Runs the handshakes of one listener. */
export interface Acceptor {
  /** Starts the handshake on an accepted socket. Never throws. */
  take(socket: Socket): void
  /** Drops the handshakes that are in progress. */
  dropAll(reason: unknown): void
}

// A handshake takes milliseconds. More than this many at once mean an attack or a booting cluster, and then the oldest is dropped.
const MAX_PENDING_HANDSHAKES = 256

/** Creates the acceptor of one listener. */
export function createAcceptor({ tls, stepTimeoutMs, handshake, onFailure }: AcceptorOptions): Acceptor {
  const pending = new Set<AbortController>()
  const startTls = tls && createTlsAcceptor(tls)

  async function run(raw: Socket, signal: AbortSignal): Promise<void> {
    const { remoteAddress } = raw
    raw.on('error', () => {})
    raw.setNoDelay(true)
    const onAbort = () => raw.destroy()
    signal.addEventListener('abort', onAbort)
    try {
      const socket = startTls === undefined ? raw : await startTls(raw, stepTimeoutMs)
      socket.on('error', () => {})
      await handshake({
        socket,
        reader: createFrameReader(socket),
        headerBytes: startTls === undefined ? 2 : 4,
        signal,
      })
    } catch (error) {
      raw.destroy()
      onFailure(error, remoteAddress)
    } finally {
      signal.removeEventListener('abort', onAbort)
    }
  }

  return {
    take(socket) {
      const [oldest] = pending
      if (oldest !== undefined && pending.size >= MAX_PENDING_HANDSHAKES) {
        pending.delete(oldest)
        oldest.abort(
          new RollcallError(
            'crowded_out',
            `The handshake was dropped, because ${MAX_PENDING_HANDSHAKES} newer ones are in progress.`,
          ),
        )
      }
      const controller = new AbortController()
      pending.add(controller)
      void run(socket, controller.signal).finally(() => pending.delete(controller))
    },

    dropAll(reason) {
      for (const controller of pending) controller.abort(reason)
    },
  }
}
