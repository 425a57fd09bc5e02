import { type Answer, decode, encode, RECURSION_DESIRED } from 'dns-packet'
import { RollcallError } from '../../core/common/error.ts'
import { type DnsMessage, type DnsQuestion, nameOfServer } from '../../core/sources/dns.ts'

/** Encodes a question. An OPT record in `additionals` makes it one with EDNS. */
export function encodeQuestion({ name, type }: DnsQuestion, id: number, additionals: Answer[] = []): Uint8Array {
  return encode({ type: 'query', id, flags: RECURSION_DESIRED, questions: [{ name, type, class: 'IN' }], additionals })
}

/** Decodes the response to the question with this id. Throws `dns_malformed` if the bytes are not a DNS message, or have another id. */
export function decodeMessage(bytes: Buffer, id: number, server: string): DnsMessage {
  let message: DnsMessage
  try {
    message = decode(bytes)
  } catch (cause) {
    throw malformed(server, `${bytes.length} malformed bytes`, cause)
  }
  // dns-packet ignores the length of a record with an address, and reads one beyond the end without an error.
  if (decode.bytes !== bytes.length) throw malformed(server, `${bytes.length} of ${decode.bytes} bytes`)
  if (message.id !== id) throw malformed(server, 'wrong query id')
  return message
}

/** Creates the error for a question that timed out on all servers. */
export function timeout({ type, name }: DnsQuestion, ...servers: string[]): RollcallError {
  return new RollcallError(
    'dns_timeout',
    `Timed out querying ${servers.map(nameOfServer).join(', ')} for ${type} ${name}. Check that it is reachable.`,
  )
}

/** Creates the error for a response that is not a DNS message. */
export function malformed(server: string, reason: string, cause?: unknown): RollcallError {
  return new RollcallError('dns_malformed', `Invalid DNS response from ${server} (${reason}).`, { cause })
}
