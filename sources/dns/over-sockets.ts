import type { Answer } from 'dns-packet'
import { RollcallError } from '../../core/common/error.ts'
import { type DnsResult, type DnsMessage, type DnsQuestion, readResponse } from '../../core/sources/dns.ts'
import type { SourceContext } from '../source.ts'
import { decodeMessage, encodeQuestion } from './message.ts'

const EDNS: Answer = {
  type: 'OPT',
  name: '.',
  // Networks do not fragment a datagram of this size (DNS flag day 2020).
  udpPayloadSize: 1_232,
  extendedRcode: 0,
  ednsVersion: 0,
  flags: 0,
  flag_do: false,
  options: [],
}

/** How to send a query. */
export interface SocketContext {
  readonly exchange: NonNullable<SourceContext['exchange']>
  readonly signal: AbortSignal
  /** Allows datagrams of more than 512 bytes (RFC 6891). Only for UDP. */
  readonly withEdns: boolean
}

/**
 * Sends one query to `udp://host:port` or `tcp://host:port`. If the response over UDP is truncated, it retries over TCP. If TCP does not
 * work, it returns the records of the datagram, with a warning. Throws `dns_truncated` if there are none.
 */
export async function queryOverSockets(
  server: string,
  question: DnsQuestion,
  context: SocketContext,
): Promise<DnsResult> {
  const message = await exchangeMessage(server, question, context)
  const isTruncated = server.startsWith('udp:') && message.flag_tc
  if (!isTruncated) return readResponse(question, message, server)
  const overTcp = server.replace('udp:', 'tcp:')
  let whole: DnsMessage
  try {
    whole = await exchangeMessage(overTcp, question, context)
  } catch (error) {
    if (!(error instanceof RollcallError || context.signal.aborted)) throw error
    return withoutTcp(question, { result: readResponse(question, message, server), server: overTcp, cause: error })
  }
  return readResponse(question, whole, overTcp)
}

async function exchangeMessage(
  server: string,
  question: DnsQuestion,
  { exchange, signal, withEdns }: SocketContext,
): Promise<DnsMessage> {
  const [id = 0] = crypto.getRandomValues(new Uint16Array(1))
  const packet = encodeQuestion(question, id, withEdns && server.startsWith('udp:') ? [EDNS] : [])
  const bytes = await exchange(server, packet, signal)
  // Some servers append bytes to their messages.
  const length = Math.min(lengthOf(bytes), bytes.length)
  return decodeMessage(Buffer.from(bytes.buffer, bytes.byteOffset, length), id, server)
}

/** Returns the length of a DNS message, by the lengths that its records state (RFC 1035, section 4.1). */
function lengthOf(bytes: Uint8Array): number {
  const uint16 = (offset: number) => 256 * (bytes[offset] ?? 0) + (bytes[offset + 1] ?? 0)
  const questions = uint16(4)
  const records = uint16(6) + uint16(8) + uint16(10)
  let offset = 12
  for (let index = 0; index < questions + records; index++) {
    // A name ends with an empty label, or with a pointer of two bytes to an earlier name.
    let label = bytes[offset] ?? 0
    for (; label > 0 && label < 0xc0; label = bytes[offset] ?? 0) offset += 1 + label
    offset += label === 0 ? 1 : 2
    offset += index < questions ? 4 : 10 + uint16(offset + 8)
  }
  return offset
}

function withoutTcp(
  { type, name }: DnsQuestion,
  { result, server, cause }: { result: DnsResult; server: string; cause: unknown },
): DnsResult {
  if (result.alias !== undefined) return result
  const [, port = '53'] = /:(\d+)\/?$/.exec(server) ?? []
  const failure = new RollcallError(
    'dns_truncated',
    `The ${type} records of ${name} do not fit into UDP (${result.hosts.length} received), and ${server} failed. Open TCP port ${port}.`,
    { cause },
  )
  if (result.hosts.length === 0) throw failure
  return { ...result, warnings: [failure.message] }
}
