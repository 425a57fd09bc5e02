// A stand-in for the network behind a binding. workerd sends each `connect()` of a binding to an external server as HTTP CONNECT, and each `fetch`
// as a proxy request. So the Worker gets real sockets of workerd, and the test sees every one of them.
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import type { Duplex } from 'node:stream'
import type { TestContext } from 'node:test'

/** The local port at which an address is reached, or why it is not. A host that is `off` never responds. */
export type Route = number | 'refused' | 'off'

export interface Gateway {
  readonly port: number
  /** The `host:port` of each connection so far. */
  readonly addresses: readonly string[]
  /** How many connections are open. */
  readonly open: () => number
}

/** Starts a gateway for one test. It connects only to loopback addresses. */
export async function startGateway(
  t: TestContext,
  { routeOf, answer }: { routeOf: (host: string, port: number) => Route; answer?: RequestListener | undefined },
): Promise<Gateway> {
  const addresses: string[] = []
  const sockets = new Set<Duplex>()
  const server = createServer(
    { requireHostHeader: false },
    answer ?? ((_request, response) => void response.writeHead(502).end()),
  )
  server.on('connect', ({ url = '' }, socket: Duplex) => {
    addresses.push(url)
    sockets.add(socket)
    socket.on('close', () => sockets.delete(socket)).on('error', () => socket.destroy())
    const [, host = '', port] = /^(.*):(\d+)$/.exec(url) ?? []
    const route = routeOf(host, Number(port))
    if (route === 'off') socket.resume().on('end', () => socket.destroy())
    else if (route === 'refused' || !host.startsWith('127.')) refuse(socket)
    else relay(socket, { host, port: route })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => {
    for (const socket of sockets) socket.destroy()
    server.closeAllConnections()
    server.close()
  })
  return { port: (server.address() as AddressInfo).port, addresses, open: () => sockets.size }
}

function refuse(socket: Duplex): void {
  socket.resume().end('HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n')
}

function relay(socket: Duplex, target: { host: string; port: number }): void {
  const upstream = connect({ ...target, noDelay: true })
  let isConnected = false
  socket.on('close', () => upstream.destroy())
  upstream.on('error', () => (isConnected ? socket.destroy() : refuse(socket)))
  upstream.once('connect', () => {
    isConnected = true
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    socket.pipe(upstream).pipe(socket)
  })
}
