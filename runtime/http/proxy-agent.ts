// The connections to a proxy. Its socket is opened here, not by an agent of Node.js: that would check the proxy's certificate against the Host
// header, which names the server, and with NODE_USE_ENV_PROXY=1 the global agent would send the request through the proxy a second time.
import { once } from 'node:events'
import { Agent as HttpAgent, type IncomingMessage, request } from 'node:http'
import { type AgentOptions, Agent as HttpsAgent } from 'node:https'
import { connect as connectTcp, isIP, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from 'node:tls'
import { RollcallError } from '../../core/common/error.ts'
import { firstLine } from '../../core/common/excerpt.ts'
import { withoutSecrets } from '../../core/schema/redact.ts'
import { withTimeout } from '../with-timeout.ts'
import { limitConnect } from './connect-limit.ts'
import { withoutBrackets, type Proxy } from './proxy.ts'

/** Passes a signal to the HTTP agent, which does not get the request's own `signal`. */
export interface ConnectSignal {
  /** Ends the attempt to open a connection. */
  readonly opening?: AbortSignal
}

// How long a proxy may take to open a tunnel. That includes its own connection to the target.
const TUNNEL_MS = 10_000

/**
 * Creates an agent whose connections go to the proxy. For `https:` servers each is a tunnel (RFC 9110, section 9.3.6), and `options` apply to the
 * server's certificate, not to the proxy's. A request fails with `proxy_failed` if it gets no connection.
 */
export function createProxyAgent(proxy: Proxy, protocol: string, options: AgentOptions): HttpAgent {
  const isTunnel = protocol === 'https:'
  const agent = isTunnel ? new HttpsAgent(options) : new HttpAgent(options)
  agent.createConnection = ({ opening, ...given }: ConnectionOptions & ConnectSignal, report) => {
    const { host = '', port } = given
    const target = `${isIP(host) === 6 ? `[${host}]` : host}:${port}`
    open(proxy, { target, isTunnel, signal: opening })
      .then((socket) => (isTunnel ? startTls({ ...given, path: undefined, socket }, opening) : socket))
      .then(
        (socket) => report?.(null, socket),
        (error: Error) => report?.(error, undefined as never),
      )
    return undefined
  }
  return agent
}

/**
 * Resolves after the handshake with the server. Node.js resets a connection that has unread bytes when a request gets
 * it, and during the handshake those can be the server's hello.
 */
async function startTls(options: ConnectionOptions, signal: AbortSignal | undefined): Promise<TLSSocket> {
  const socket = connectTls(options)
  try {
    await once(socket, 'secureConnect', { signal })
    return socket
  } catch (error) {
    socket.destroy()
    throw error
  }
}

async function open(
  proxy: Proxy,
  { target, isTunnel, signal }: { target: string; isTunnel: boolean; signal: AbortSignal | undefined },
): Promise<Socket> {
  const isTls = proxy.url.protocol === 'https:'
  const host = withoutBrackets(proxy.url.hostname)
  const address = { host, port: Number(proxy.url.port || (isTls ? 443 : 80)), noDelay: true }
  // RFC 6066, section 3: a server name is not an IP address, and has no trailing dot.
  const name = isIP(host) === 0 && { servername: host.replace(/\.$/, '') }
  const socket = isTls ? connectTls({ ...address, ...name }) : connectTcp(address)
  limitConnect(socket, proxy.url)
  return await withTimeout({ ms: TUNNEL_MS, signal }, async (limit) => {
    try {
      await once(socket, isTls ? 'secureConnect' : 'connect', { signal: limit })
      if (isTunnel) await openTunnel(socket, { proxy, target, signal: limit })
      return socket
    } catch (cause) {
      socket.destroy()
      signal?.throwIfAborted()
      const { code, message } = cause as NodeJS.ErrnoException
      if (code !== undefined && code === String((socket as TLSSocket).authorizationError)) {
        const advice = `It must be valid for ${host}, and come from a public CA or from one in NODE_EXTRA_CA_CERTS.`
        const refused = `The certificate of ${proxy.name} is not accepted (${code}). ${advice}`
        throw new RollcallError('proxy_failed', refused, { cause })
      }
      const reason = limit.aborted ? `timed out after ${TUNNEL_MS} ms` : (code ?? message)
      const problem = `Cannot reach ${target} through the proxy ${proxy.url.host} (${reason}).`
      const advice = `Check ${proxy.variable}, or add the host to NO_PROXY.`
      throw new RollcallError('proxy_failed', `${problem} ${advice}`, { cause })
    }
  })
}

/** Rejects with the proxy's status line if it refuses the tunnel. */
async function openTunnel(
  socket: Socket,
  { proxy, target, signal }: { proxy: Proxy; target: string; signal: AbortSignal },
): Promise<void> {
  const headers = { Host: target, ...proxy.headers }
  const connecting = request({ method: 'CONNECT', path: target, headers, createConnection: () => socket })
  // After an abort the request still reports that its socket closed, which would end the process without a listener.
  connecting.on('error', () => undefined)
  const [{ statusCode = 0, statusMessage = '' }] = (await once(connecting.end(), 'connect', { signal })) as [
    IncomingMessage,
  ]
  if (statusCode >= 200 && statusCode < 300) return
  throw new Error(firstLine(`${statusCode} ${withoutSecrets(statusMessage, proxy.secrets)}`))
}
