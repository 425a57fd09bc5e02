// A fake of Cloudflare's VPC Network binding, for tests of the Worker's sockets.
import type { NetworkBinding } from '../../agent/cloudflare/sockets.ts'

/** One call of `connect`, and its other end. */
export interface FakeConnection {
  readonly address: string
  /** Resolve it to accept the connection. */
  readonly opened: PromiseWithResolvers<void>
  /** Sends bytes to the Worker. */
  readonly peer: ReadableStreamDefaultController<Uint8Array>
  /** The writes of the Worker that the peer has not read. Calling `read` lets the next one arrive. */
  readonly writes: { readonly text: string; readonly read: () => void }[]
  readonly state: { isEnded: boolean; isClosed: boolean }
}

/** A VPC Network binding whose connections the test opens itself. A socket that is still opening cannot be closed before that has ended. */
export function createFakeNetwork(): NetworkBinding & { readonly connections: FakeConnection[] } {
  const connections: FakeConnection[] = []
  return {
    connections,
    async connect(address) {
      const opened = Promise.withResolvers<void>()
      const writes: FakeConnection['writes'] = []
      const state = { isEnded: false, isClosed: false }
      const readable = new ReadableStream<Uint8Array>({
        start: (peer) => void connections.push({ address, opened, peer, writes, state }),
      })
      const writable = new WritableStream<Uint8Array>({
        write: (chunk) => new Promise((read) => void writes.push({ text: Buffer.from(chunk).toString(), read })),
        close: () => void (state.isEnded = true),
      })
      async function close(): Promise<void> {
        await opened.promise
        state.isClosed = true
      }
      return { readable, writable, opened: opened.promise, close }
    },
  }
}
