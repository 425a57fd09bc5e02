import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { type AddressInfo, connect, type Socket } from 'node:net'
import type { TestContext } from 'node:test'
import { certificateFiles, type ServerCertificate } from './tls-servers.ts'

/** How a proxy behaves. */
export interface ProxyBehaviour {
  /** Responds to the requests for http:// servers. */
  readonly handle?: RequestListener
  /** The port on the loopback where every tunnel ends. Without it the proxy does not respond to CONNECT. */
  readonly tunnelPort?: string
  /** Its status line for CONNECT. @default '200 OK' */
  readonly status?: string
  /** With it, the proxy itself speaks TLS. */
  readonly certificate?: ServerCertificate
}

/** Starts a forward proxy on the loopback, for one test. `requests` has the method, the target and the credentials of each request. */
export async function serveProxy(
  t: TestContext,
  { handle, tunnelPort, status = '200 OK', certificate }: ProxyBehaviour,
) {
  const files = certificate && certificateFiles()
  const server = files
    ? createTlsServer({ key: readFileSync(files.key), cert: readFileSync(files.certificates[certificate]) }, handle)
    : createServer(handle)
  const requests: string[] = []
  const sockets: Socket[] = []
  for (const event of ['request', 'connect']) {
    server.on(event, ({ method, url, headers }) => {
      requests.push([method, url, headers['proxy-authorization']].filter(Boolean).join(' '))
    })
  }
  server.on('connection', (socket: Socket) => sockets.push(socket))
  server.on('connect', (_request, socket: Socket) => {
    socket.on('error', () => socket.destroy())
    if (tunnelPort === undefined) {
      socket.resume().on('end', () => socket.destroy())
      return
    }
    const onward = connect(Number(tunnelPort), '127.0.0.1').on('error', () => socket.destroy())
    sockets.push(onward)
    socket.write(`HTTP/1.1 ${status}\r\n\r\n`)
    socket.pipe(onward).pipe(socket)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return { host, url: `${files ? 'https' : 'http'}://${host}`, requests, sockets }
}
