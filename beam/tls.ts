// TLS distribution, compatible with `-proto_dist inet_tls`. Both sides verify the other's certificate against the configured CA only.
import { isIP, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { checkServerIdentity, connect, createServer, type Server, type TLSSocket } from 'node:tls'
import { RollcallError } from '../core/common/error.ts'
import { readPem } from '../runtime/pem-file.ts'
import { isTimedOut, withTimeout } from '../runtime/with-timeout.ts'
import { causeOf } from './socket.ts'
import { certificateRefused } from './tls-refusal.ts'

/** Paths of PEM files. They are read again for each connection, because certificates rotate. */
export interface TlsFiles {
  readonly ca: string
  readonly cert?: string | undefined
  readonly key?: string | undefined
}

interface Pem {
  readonly ca: string | undefined
  readonly cert: string | undefined
  readonly key: string | undefined
}

/**
 * Starts TLS as the client on a connected socket. The peer's certificate must contain `host`, if one is given. Rejects with `tls_file` if a file
 * cannot be read. A failed TLS handshake is emitted as an error of the returned socket.
 */
export async function startTls(socket: Duplex, host: string | undefined, files: TlsFiles): Promise<TLSSocket> {
  const pem = await readPems(socket, files)
  return connect({
    socket,
    ...pem,
    // RFC 6066, section 3: an IP address is not allowed as a server name.
    ...(host !== undefined && isIP(host) === 0 && { servername: host }),
    checkServerIdentity(_, certificate) {
      // OTP 25 requires the host of the node name as a DNS name in the certificate, even if the host is an IP address. OTP 27 and later
      // refuse that. Such certificates are in use, so they are accepted here too.
      const named = certificate.subjectaltname?.split(', ').includes(`DNS:${host}`)
      return host === undefined || named === true ? undefined : checkServerIdentity(host, certificate)
    },
  })
}

/**
 * Returns a function that starts TLS as the server on an accepted socket. The peer must present a certificate of the same CA.
 * The function rejects with `tls_failed` or `tls_file`, and destroys the socket then.
 */
export function createTlsAcceptor(files: TlsFiles): (socket: Socket, timeoutMs: number) => Promise<TLSSocket> {
  let current: { server: Server; pem: Pem } | undefined

  async function serverOf(socket: Socket): Promise<Server> {
    const pem = await readPems(socket, files)
    if (current === undefined || !isSame(current.pem, pem)) {
      const server = createServer({ ...pem, requestCert: true, rejectUnauthorized: true })
      // Each running handshake adds a pair of listeners.
      server.setMaxListeners(0)
      current = { server, pem }
    }
    return current.server
  }

  async function accept(socket: Socket, limit: AbortSignal): Promise<TLSSocket> {
    const server = await serverOf(socket)
    const { promise, resolve, reject } = Promise.withResolvers<TLSSocket>()
    limit.addEventListener('abort', () => isTimedOut(limit) && socket.destroy())
    const isThisSocket = (raw: Socket) =>
      raw.remotePort === socket.remotePort && raw.remoteAddress === socket.remoteAddress
    const onSecure = (secure: TLSSocket) => isThisSocket(secure) && resolve(secure)
    const onFailure = (error: Error, failed: TLSSocket) => isThisSocket(failed) && reject(error)
    const onClose = () => reject(new Error('connection closed'))
    server.on('secureConnection', onSecure)
    server.on('tlsClientError', onFailure)
    socket.once('close', onClose)
    try {
      server.emit('connection', socket)
      return await promise
    } catch (cause) {
      socket.destroy()
      const refused = certificateRefused('the dialling node', cause)
      if (refused !== undefined) throw refused
      const message = `The TLS handshake with a dialling node failed (${causeOf(cause)}). Check that it has a certificate signed by the configured ca.`
      throw new RollcallError('tls_failed', message, { cause })
    } finally {
      server.off('secureConnection', onSecure)
      server.off('tlsClientError', onFailure)
      socket.off('close', onClose)
    }
  }

  return (socket, timeoutMs) => withTimeout({ ms: timeoutMs }, (limit) => accept(socket, limit))
}

/** Reads the files. Destroys the waiting socket if one of them cannot be read. */
async function readPems(socket: Duplex, files: TlsFiles): Promise<Pem> {
  try {
    const [ca, cert, key] = await Promise.all([
      readPem(files.ca, 'certificate'),
      readPem(files.cert, 'certificate'),
      readPem(files.key, 'key'),
    ])
    return { ca, cert, key }
  } catch (error) {
    socket.destroy()
    throw error
  }
}

function isSame(a: Pem, b: Pem): boolean {
  return a.ca === b.ca && a.cert === b.cert && a.key === b.key
}
