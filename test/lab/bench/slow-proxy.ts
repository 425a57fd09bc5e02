// Counts a client's round trips from outside. The proxy delays every request, so that requests which the client sends
// together overlap, and one that waits for a response does not.
import { once } from 'node:events'
import { createServer, type IncomingMessage, request as forward, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'

// A request that starts beside the dial must end after it. Where a dial takes longer than this, the count is too high.
const LATENCY_MS = 400

/** Starts a proxy for the URL `target`. */
export async function startSlowProxy(target: string) {
  const responses: { at: number; depth: number }[] = []

  /** The longest sequence of requests that had ended by a time, in ms of the system's clock. */
  function depthAt(time: number): number {
    const ended = responses.filter(({ at }) => at <= time)
    return Math.max(0, ...ended.map(({ depth }) => depth))
  }

  async function relay(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url, headers } = request
    const depth = depthAt(Date.now()) + 1
    await delay(LATENCY_MS)
    const onward = forward(`${target}${url}`, { method, headers }, (upstream) => {
      responses.push({ at: Date.now(), depth })
      upstream.pipe(response.writeHead(upstream.statusCode ?? 502, upstream.headers))
    })
    onward.on('error', () => response.destroy())
    request.pipe(onward)
  }

  const server = createServer((request, response) => void relay(request, response))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    depthAt,
    close() {
      server.closeAllConnections()
      server.close()
    },
  }
}
