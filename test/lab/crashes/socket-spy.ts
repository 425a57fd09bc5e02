// Reports what a service's WebSocket carries, so that a test can wait for the witnesses instead of for a time.
import { splitMessage } from '../../../core/protocol/live.ts'
import { report } from './reporting.ts'

/**
 * Wraps the global `WebSocket`. It then reports `opening`, `renewed`, and for each probe `asked` with `{ host }` and
 * `answered` with `{ host, result, askedAt }`. The returned function waits for a handshake in progress, and tells
 * whether the latest socket is open.
 */
export function spyOnSockets(): () => Promise<boolean> {
  let isOpen = async () => false

  globalThis.WebSocket = class extends WebSocket {
    readonly #probes = new Map<number, { host: string; askedAt: number }>()

    constructor(url, options) {
      super(url, options)
      const handshake = Promise.withResolvers<unknown>()
      for (const type of ['message', 'close', 'error']) this.addEventListener(type, handshake.resolve)
      isOpen = () => handshake.promise.then(() => this.readyState === this.OPEN)
      report('opening')
      this.addEventListener('message', ({ data }) => this.#receive(data))
    }

    #receive(message: string): void {
      const { status, probe, ref } = splitMessage(message).head
      if (status !== undefined) report('renewed')
      if (probe === undefined) return
      const [, host] = probe.split('@')
      this.#probes.set(ref, { host, askedAt: Date.now() })
      report('asked', { host })
    }

    send(message: string): void {
      super.send(message)
      const { ref, result } = splitMessage(message).head
      if (result !== undefined) report('answered', { ...this.#probes.get(ref), result })
    }
  }

  return () => isOpen()
}
