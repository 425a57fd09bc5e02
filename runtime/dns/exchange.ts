// The socket transport of the `dns` source: one packet out, one packet back, over UDP or TCP. Encoding, retries and failover are in `sources/dns/`.
// Node.js modules are loaded with `getBuiltinModule`, not imported, because `rollcall/functions` must also bundle for hosts that lack them.
import { RollcallError } from '../../core/common/error.ts'
import type { HostPort } from '../../core/common/host-port.ts'
import { parseResolvConf, type SystemResolver, systemResolver } from './resolv-conf.ts'

const HEADER_BYTES = 12

/**
 * Sends one DNS packet to `udp://host:port` or `tcp://host:port`, and gives the bytes of the response. The default port is 53, and an IPv6
 * address is in brackets. Over UDP it ignores datagrams with another id or question: a forger must guess both, and the port. Throws
 * `dns_unreachable`, or the reason of `signal`.
 */
export async function exchange(server: string, packet: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
  const [, protocol, bracketed, plain, port = '53'] =
    /^(udp|tcp):\/\/(?:\[([^\]]+)\]|([^:/[\]]+))(?::(\d{1,5}))?\/?$/.exec(server) ?? []
  const host = bracketed ?? plain
  if (host === undefined || Number(port) > 65_535) {
    throw new RollcallError('config', `Invalid DNS server ${server}. Use the form udp://10.0.0.2:53.`)
  }
  signal.throwIfAborted()
  const target = { host, port: Number(port) }
  return protocol === 'udp'
    ? await overUdp(target, { packet, signal, server })
    : await overTcp(target, { packet, signal, server })
}

/** Reads /etc/resolv.conf. Without that file the nameserver is the local machine, see resolv.conf(5). */
export async function resolvConf(): Promise<SystemResolver> {
  return systemResolver(parseResolvConf(await readResolvConf()))
}

/** The system reads this file as bytes, so a comment in another encoding must not stop the lookups. */
async function readResolvConf(): Promise<string> {
  try {
    return new TextDecoder().decode(await process.getBuiltinModule('node:fs/promises').readFile('/etc/resolv.conf'))
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return ''
    const message = 'Cannot read /etc/resolv.conf. Check its permissions, or set `server`.'
    throw new RollcallError('config', message, { cause: error })
  }
}

interface DnsQuery {
  packet: Uint8Array
  signal: AbortSignal
  server: string
}

function overUdp({ host, port }: HostPort, { packet, signal, server }: DnsQuery): Promise<Uint8Array> {
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>()
  // Each packet gets a new socket, and with it another random port. A connected socket receives only from this server, and reports ICMP
  // errors.
  const socket = process.getBuiltinModule('node:dgram').createSocket(host.includes(':') ? 'udp6' : 'udp4')
  const abort = () => reject(signal.reason)
  signal.addEventListener('abort', abort)
  socket.on('error', (error) => reject(unreachable(server, error)))
  socket.on('message', (datagram) => {
    if (isResponseTo(packet, datagram)) resolve(datagram)
  })
  socket.once('connect', () => socket.send(packet))
  socket.connect(port, host)
  return promise.finally(() => {
    signal.removeEventListener('abort', abort)
    socket.close()
  })
}

function overTcp(target: HostPort, { packet, signal, server }: DnsQuery): Promise<Uint8Array> {
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>()
  const socket = process.getBuiltinModule('node:net').createConnection(target)
  const abort = () => reject(signal.reason)
  signal.addEventListener('abort', abort)
  // The first two bytes are the length of the message, so a response has at most 64 KiB (RFC 1035, section 4.2.2).
  let received = Buffer.alloc(0)
  socket.on('data', (chunk: Buffer) => {
    received = Buffer.concat([received, chunk])
    if (received.length < 2) return
    const end = 2 + received.readUInt16BE(0)
    if (received.length >= end) resolve(received.subarray(2, end))
  })
  socket.on('error', (error) => reject(unreachable(server, error)))
  socket.once('close', () => reject(unreachable(server, new Error('connection closed before the response'))))
  const length = Buffer.alloc(2)
  length.writeUInt16BE(packet.length)
  socket.write(Buffer.concat([length, packet]))
  return promise.finally(() => {
    signal.removeEventListener('abort', abort)
    socket.destroy()
  })
}

function unreachable(server: string, cause: Error): RollcallError {
  return new RollcallError(
    'dns_unreachable',
    `Cannot reach ${server} (${cause.message}). Check that a DNS server is listening there.`,
    { cause },
  )
}

/** Whether a datagram is a response with the id and the question of this query. A server may change the letter case of the question. */
function isResponseTo(query: Uint8Array, datagram: Uint8Array): boolean {
  const [questionEnd, isResponse] = [endOfQuestion(query), (datagram[2] ?? 0) >= 0x80]
  if (!isResponse || datagram.length < questionEnd) return false
  const differs = (byte: number, index: number) => lower(byte) !== lower(datagram[index] ?? -1)
  return (
    query[0] === datagram[0] &&
    query[1] === datagram[1] &&
    query[4] === datagram[4] &&
    query[5] === datagram[5] &&
    !query.subarray(HEADER_BYTES, questionEnd).some((byte, index) => differs(byte, index + HEADER_BYTES))
  )
}

function endOfQuestion(query: Uint8Array): number {
  let offset = HEADER_BYTES
  while ((query[offset] ?? 0) !== 0) offset += 1 + (query[offset] ?? 0)
  return offset + 5
}

function lower(byte: number): number {
  return byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte
}
