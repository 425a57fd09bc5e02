import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createSecureServer, type Http2ServerRequest, type Http2ServerResponse } from 'node:http2'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import type { TestContext } from 'node:test'
import { certificateFiles } from './tls-servers.ts'

type Handler = (request: Http2ServerRequest, response: Http2ServerResponse) => void

/**
 * Starts an https:// server that offers HTTP/2 and HTTP/1.1, behind a TCP relay on the loopback. After `silence`, the
 * open connections carry nothing more and new ones work, as behind a NAT gateway that has lost its table.
 */
export async function serveBehindRelay(t: TestContext, handle: Handler) {
  const { key, certificates } = certificateFiles()
  const identity = { key: readFileSync(key), cert: readFileSync(certificates.good) }
  const server = createSecureServer(
    { ...identity, allowHTTP1: true, settings: { enableConnectProtocol: true } },
    handle,
  )
  const serverPort = await listen(server)
  const sockets: Socket[] = []
  const relay = createServer((outer) => {
    const inner = connect(serverPort, '127.0.0.1')
    outer.on('error', () => inner.destroy())
    inner.on('error', () => outer.destroy())
    outer.pipe(inner).pipe(outer)
    sockets.push(outer, inner)
  })
  const port = await listen(relay)
  t.after(() => {
    for (const socket of sockets) socket.destroy()
    relay.close()
    server.close()
  })

  function silence(): void {
    for (const socket of sockets) socket.unpipe().resume()
  }

  return { url: `https://127.0.0.1:${port}`, port, server, silence }
}

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}
