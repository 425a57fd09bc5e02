// Opens the connections of one invocation through a VPC Network binding.
//
// Cloudflare lets an invocation open six connections at once, and silently queues the others. Six offline hosts would keep a healthy node in that
// queue until its time limit, and it would count as down in every round. So the queue is kept here. Invariant: the time limit of a connection starts
// when Cloudflare has room for it.
import type { Endpoint, OpenSocket } from '../../beam/open-socket.ts'
import { established } from '../../beam/socket.ts'
import type { NetworkBinding } from './network-binding.ts'
import { streamOf } from './socket-stream.ts'

// https://developers.cloudflare.com/workers/platform/limits/#simultaneous-open-connections
const MAX_OPENING = 6

/** Creates the function that opens sockets through `network`. Each invocation needs its own. */
export function createSocketOpener(network: NetworkBinding): OpenSocket {
  /** Starts each waiting connection, the oldest first. */
  const queue = new Set<() => void>()
  let opening = 0

  function startNext(): void {
    const [start] = queue
    if (start === undefined || opening >= MAX_OPENING) return
    queue.delete(start)
    opening++
    start()
  }

  function release(): void {
    opening--
    startNext()
  }

  return (endpoint, wait) => {
    const { signal } = wait
    return new Promise((resolve, reject) => {
      function start(): void {
        signal?.removeEventListener('abort', cancel)
        const { stream, settled } = streamOf(async () => await network.connect(addressOf(endpoint)))
        void settled.then(release)
        established(stream, 'connect', wait).then(() => resolve(stream), reject)
      }

      function cancel(): void {
        queue.delete(start)
        reject(signal?.reason)
      }

      signal?.throwIfAborted()
      signal?.addEventListener('abort', cancel, { once: true })
      queue.add(start)
      startNext()
    })
  }
}

function addressOf({ host, port }: Endpoint): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}
