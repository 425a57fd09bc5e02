import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { soon } from './until.ts'

/** A request as it is sent: its length, then its body. */
export function framed(...parts: (string | Uint8Array)[]): Buffer {
  const body = Buffer.concat(parts.map((part) => Buffer.from(part as string)))
  const head = Buffer.alloc(2)
  head.writeUInt16BE(body.length)
  return Buffer.concat([head, body])
}

/** An ALIVE2_REQ. The lengths of the name and the extra are correct unless a test gives others. */
export function alive(
  name: string | Uint8Array,
  options: { port?: number; high?: number; extra?: string; nameLength?: number; extraLength?: number } = {},
): Buffer {
  const { port = 4_000, high = 6, extra = '' } = options
  const bytes = Buffer.from(name as string)
  const { nameLength = bytes.length, extraLength = extra.length } = options
  const head = Buffer.from([120, 0, 0, 77, 0, 0, high, 0, 5, 0, 0])
  head.writeUInt16BE(port, 1)
  head.writeUInt16BE(nameLength, 9)
  const between = Buffer.alloc(2)
  between.writeUInt16BE(extraLength)
  return framed(head, bytes, between, extra)
}

/** A client that sends and receives raw bytes. */
export interface Client {
  readonly socket: Socket
  /** Rejects if the connection ends before `bytes` arrive. */
  heard(bytes: number): Promise<Buffer>
  /** All received bytes, once the other side has closed the connection. */
  readonly whole: Promise<Buffer>
}

export async function say(port: number, bytes: Uint8Array, host = '127.0.0.1'): Promise<Client> {
  // Half open: the connection then ends when the other side closes it, and not when this one does.
  const socket = connect({ port, host, allowHalfOpen: true })
  let received = Buffer.alloc(0)
  socket.on('data', (chunk: Buffer) => (received = Buffer.concat([received, chunk])))
  // A reset counts as an end: Linux sends one when a connection is closed with unread data.
  const { promise: whole, resolve } = Promise.withResolvers<Buffer>()
  socket.on('error', () => undefined)
  socket.once('end', () => resolve(received))
  socket.once('close', () => resolve(received))
  await once(socket, 'connect')
  if (bytes.length > 0) await new Promise((resolve) => socket.write(bytes, resolve))
  return {
    socket,
    whole,
    async heard(count) {
      const ended = whole.then(() => Promise.reject(new Error(`ended after ${received.toString('hex')}`)))
      ended.catch(() => undefined)
      while (received.length < count) await soon('an answer', Promise.race([once(socket, 'data'), ended]))
      return received
    },
  }
}

/** Sends `bytes`, reads the whole response, and closes. */
export async function ask(port: number, bytes: Uint8Array, host?: string): Promise<Buffer> {
  const { socket, whole } = await say(port, bytes, host)
  const answer = await whole
  socket.destroy()
  return answer
}
