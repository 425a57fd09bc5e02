// An established distribution connection: it frames control messages, applies backpressure, and sends ticks. As in OTP, the tick time is divided
// into quarters. A node sends a tick in each quarter in which it sent nothing else, and drops a peer after four silent quarters.
import type { Duplex } from 'node:stream'
import { RollcallError } from '../core/common/error.ts'
import { factOf } from '../core/common/excerpt.ts'
import type { NodeName } from '../core/model/node-name.ts'
import { decodeFrom, encode } from './etf/codec.ts'
import { atom, isTuple, type Term, tuple } from './etf/term.ts'
import type { Channel, LocalNode } from './channel.ts'
import { causeOf, type FrameReader } from './socket.ts'

/** A connection to a node, after the handshake. */
export interface Connection extends Channel {
  /** The peer's creation, which differs at each of its starts. */
  readonly creation: number
  /** Whether this connection replaced an older one between the same two names. */
  readonly replaced: boolean
  /**
   * Aborts when the connection ends. The reason's code is `connection_closed` (closed by this node), `connection_lost`,
   * `peer_silent`, `protocol_violated`, `frame_too_large` or `flooded`.
   */
  readonly closed: AbortSignal
  /**
   * Runs `action`, which sends something, when less than 1 MiB is unsent. Actions run in order. So the data of many actions does not
   * fill the memory at once.
   */
  whenReady<T>(action: () => T | Promise<T>): Promise<T>
  /**
   * Sets the tick time in ms, usually to that of the peer. This node sends a tick in each idle quarter of it. It ends the connection
   * when the peer has been silent for the whole tick time.
   */
  setTickTime(tickTimeMs: number): void
  /**
   * Ends the connection at once. The peer may never read the last data: if it is just sending, it gets a TCP reset. With `lingers`, the actions
   * that wait in `whenReady` run first, and the socket stays open until the peer has closed it too, for at most a second.
   */
  close(options?: { readonly lingers?: boolean }): void
}

/** The two sides of a connection, and its limits. */
export interface ConnectionOptions {
  readonly self: LocalNode
  readonly peer: NodeName
  /** The capability flags that the peer sent in the handshake. @default none */
  readonly peerFlags?: bigint
  /** The peer's creation, which differs at each of its starts. */
  readonly creation: number
  /** Whether this connection replaced an older one between the same two names. */
  readonly replaced: boolean
  /**
   * The connection ends when the peer is silent for this time, in ms.
   * @default 60000, as `net_ticktime`
   */
  readonly tickTimeMs?: number
  /**
   * The largest accepted frame in bytes. A whole frame is held in memory.
   * @default 64 MiB
   */
  readonly maxFrameBytes?: number
}

const PASS_THROUGH = 112
const TICK = Buffer.alloc(4)
// A peer that sends requests but never reads the replies would fill the memory. The limit is four frames of the largest size.
const MAX_UNSENT_BYTES = 256 * 1024 * 1024
// Waiting actions run when less than this is unsent: enough to keep the socket busy, and little memory.
const FULL_BYTES = 1024 * 1024
const LINGER_MS = 1_000

/** Runs a connection on a socket after the handshake. Whatever the peer sends, it can end only this connection. */
export function runConnection(socket: Duplex, reader: FrameReader, options: ConnectionOptions): Connection {
  const { self, peer, creation, replaced, tickTimeMs = 60_000, maxFrameBytes = 64 * 1024 * 1024 } = options
  const closing = new AbortController()
  const endings = new Set<(error: RollcallError) => void>()
  const waiting: (() => void)[] = []
  let wroteSinceTimer = false
  let wroteSinceTick = false
  let seen = reader.received()
  let silentQuarters = 0
  let timer = setInterval(onQuarter, quarterOf(tickTimeMs))
  socket.on('drain', runWaitingSends)

  function end(error: RollcallError, lingers = false): void {
    if (closing.signal.aborted) return
    clearInterval(timer)
    // Data that was sent in the same turn still goes out.
    socket.uncork()
    if (lingers) linger(socket)
    else socket.destroy()
    closing.abort(error)
    const listeners = [...endings]
    endings.clear()
    for (const listener of listeners) listener(error)
    runWaitingSends()
  }

  function runWaitingSends(): void {
    while (socket.writableLength < FULL_BYTES || closing.signal.aborted) {
      const next = waiting.shift()
      if (next === undefined) return
      next()
    }
  }

  function write(frame: Buffer): void {
    wroteSinceTimer = true
    wroteSinceTick = true
    // All frames of one turn go out in one write. For a small message, the system call costs more than everything else here.
    if (socket.writableCorked === 0) {
      socket.cork()
      process.nextTick(() => socket.uncork())
    }
    socket.write(frame)
    if (socket.writableLength > MAX_UNSENT_BYTES) {
      end(
        new RollcallError('connection_lost', `${peer} has stopped reading: ${socket.writableLength} bytes are unsent.`),
      )
    }
  }

  function send(control: readonly Term[], payload?: Term): void {
    if (closing.signal.aborted) return
    const parts = [encode(tuple(...control)), ...(payload === undefined ? [] : [encode(payload)])]
    const head = Buffer.from([0, 0, 0, 0, PASS_THROUGH])
    head.writeUInt32BE(parts.reduce((sum, part) => sum + part.length, 1))
    write(Buffer.concat([head, ...parts]))
  }

  function onQuarter(): void {
    if (!wroteSinceTimer) write(TICK)
    wroteSinceTimer = false
    silentQuarters = reader.received() === seen ? silentQuarters + 1 : 0
    seen = reader.received()
    if (silentQuarters < 4) return
    end(new RollcallError('peer_silent', `${peer} sent nothing for a whole tick time. Check that it is reachable.`))
  }

  function onTick(): void {
    // The peer's tick time may be shorter than ours. Replying to its ticks keeps the connection alive there. Two nodes that both
    // reply do not go on forever: a node does not reply if it has written since the last tick.
    if (!wroteSinceTick) write(TICK)
    wroteSinceTick = false
  }

  async function read(): Promise<void> {
    for (;;) {
      const frame = await reader.next(4, maxFrameBytes)
      if (frame === undefined) return end(lost(peer))
      if (closing.signal.aborted && socket.destroyed) return
      // A lingering socket is read to its end.
      if (closing.signal.aborted) continue
      if (frame.length === 0) {
        onTick()
        continue
      }
      if (frame[0] !== PASS_THROUGH) throw violated(peer, `a frame of type ${frame[0]} instead of a pass-through frame`)
      const control = decodeFrom(frame, 1)
      const payload = control.next < frame.length ? decodeFrom(frame, control.next) : { term: atom('undefined') }
      if (!isTuple(control.term)) throw violated(peer, 'a control message that is not a tuple')
      self.receive(control.term.elements, payload.term, connection)
    }
  }

  const connection: Connection = {
    peer,
    peerFlags: options.peerFlags ?? 0n,
    self,
    creation,
    replaced,
    closed: closing.signal,
    send,
    open: (receive) => self.open(receive, connection),
    onEnd(listener) {
      if (!closing.signal.aborted) endings.add(listener)
      return () => endings.delete(listener)
    },
    whenReady<T>(action: () => T | Promise<T>) {
      const { promise, resolve, reject } = Promise.withResolvers<T>()
      waiting.push(() => {
        try {
          resolve(action())
        } catch (error) {
          reject(error)
        }
      })
      runWaitingSends()
      return promise
    },
    setTickTime(tickTimeMs) {
      if (closing.signal.aborted) return
      clearInterval(timer)
      timer = setInterval(onQuarter, quarterOf(tickTimeMs))
    },
    close({ lingers = false } = {}) {
      if (lingers) for (const action of waiting.splice(0)) action()
      end(new RollcallError('connection_closed', `This node closed its connection to ${peer}.`), lingers)
    },
  }
  read().catch((error: unknown) => {
    if (!(error instanceof RollcallError)) return end(lost(peer, error))
    end(error.code === 'etf' ? violated(peer, `data that cannot be decoded (${factOf(error.message)})`, error) : error)
  })
  return connection
}

function linger(socket: Duplex): void {
  const timer = setTimeout(() => socket.destroy(), LINGER_MS)
  socket.once('close', () => clearTimeout(timer))
  socket.end()
}

function quarterOf(tickTimeMs: number): number {
  // The longest delay of setInterval. With a longer one it would fire all the time.
  return Math.min(tickTimeMs / 4, 2 ** 31 - 1)
}

function lost(peer: NodeName, cause?: unknown): RollcallError {
  const message =
    cause === undefined ? `${peer} closed the connection.` : `Lost the connection to ${peer} (${causeOf(cause)}).`
  return new RollcallError('connection_lost', message, { cause })
}

function violated(peer: NodeName, what: string, cause?: unknown): RollcallError {
  const message = `${peer} sent ${what}. Check that it is an Erlang node.`
  return new RollcallError('protocol_violated', message, { cause })
}
