// The members' WebSockets on Node.js, with the `ws` package. live/sockets.ts has their rules.
import { type IncomingMessage, type Server, STATUS_CODES } from 'node:http'
import type { Duplex } from 'node:stream'
import type { WebSocket, WebSocketServer } from 'ws'
import type { Log } from '../../../runtime/log.ts'
import type { Bindings } from '../../api/context.ts'
import type { HostSocket, SocketBindings } from '../../live/host-socket.ts'
import { MAX_MESSAGE_BYTES, type Sockets } from '../../live/sockets.ts'

/** An app with its sockets. */
export interface LiveApp {
  readonly app: { fetch(request: Request, bindings: Bindings & SocketBindings): Response | Promise<Response> }
  readonly sockets: Sockets
}

// How much a member may leave unread. It is more than the longest list.
const MAX_UNSENT_BYTES = 8 * 1024 * 1024
const LIVE_ROUTE = /\/members\/[^/?]+\/live(\?|$)/
// Stands for 101, which a `Response` cannot have.
const ACCEPTED = 204

/** Whether an upgrade is for a member's socket. Any other, such as Java's `Upgrade: h2c`, is a plain request. */
export function isLiveUpgrade({ headers, url = '' }: IncomingMessage): boolean {
  return headers.upgrade?.toLowerCase() === 'websocket' && LIVE_ROUTE.test(url)
}

/** Serves the upgrades of a server. `current` returns its app, which a reload replaces. */
export function serveWebSockets(server: Server, current: () => LiveApp, log: Log): void {
  let handshakes: WebSocketServer | undefined

  function adapt(raw: WebSocket, sockets: Sockets): HostSocket {
    function send(part: string | Uint8Array, fin: boolean): void {
      if (raw.bufferedAmount > MAX_UNSENT_BYTES) sockets.close(socket)
      else raw.send(part, { binary: false, fin })
    }

    const socket: HostSocket = {
      send: (message) => send(message, true),
      // A message may have several frames: RFC 6455, section 5.4.
      sendShared(line, body) {
        send(line, false)
        send(body, true)
      },
      // A closing handshake would wait for a member that may be gone.
      close: () => raw.terminate(),
    }
    raw.on('message', (data, isBinary) => void sockets.receive(socket, isBinary ? data : (data as Buffer).toString()))
    raw.on('error', () => sockets.close(socket))
    raw.on('close', (code) => void sockets.ended(socket, code))
    return socket
  }

  async function upgrade(incoming: IncomingMessage, stream: Duplex, head: Buffer): Promise<void> {
    // `ws` is CommonJS. In a bundle that cannot load it, only this request fails.
    const { WebSocketServer: Handshakes } = await import('ws')
    handshakes ??= new Handshakes({ noServer: true, clientTracking: false, maxPayload: MAX_MESSAGE_BYTES })
    const { app, sockets } = current()
    const request = new Request(`http://localhost${incoming.url}`, {
      headers: incoming.headers as Record<string, string>,
    })
    const response = await app.fetch(request, {
      remoteAddress: incoming.socket.remoteAddress,
      acceptSocket(use) {
        handshakes?.handleUpgrade(incoming, stream, head, (raw) => use(adapt(raw, sockets)))
        return new Response(null, { status: ACCEPTED })
      },
    })
    if (response.status !== ACCEPTED) stream.end(await serialize(response), () => stream.destroy())
  }

  server.on('upgrade', (incoming, stream, head) => {
    stream.on('error', () => stream.destroy())
    upgrade(incoming, stream, head).catch((err: unknown) => {
      log.error({ err }, 'cannot open a WebSocket, so the service uses HTTP: if this is a bundle, keep ws out of it')
      stream.destroy()
    })
  })
}

/** Node gives an upgrade no response object. */
async function serialize(response: Response): Promise<string> {
  const body = await response.text()
  const headers = [...response.headers, ['connection', 'close'], ['content-length', Buffer.byteLength(body)]]
  const lines = [
    `HTTP/1.1 ${response.status} ${STATUS_CODES[response.status]}`,
    ...headers.map((each) => each.join(': ')),
  ]
  return `${lines.join('\r\n')}\r\n\r\n${body}`
}
