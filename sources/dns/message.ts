import { type Answer, decode, encode, RECURSION_DESIRED } from 'dns-packet'
import type { RollcallError } from '../../core/common/error.ts'
import { type DnsMessage, type DnsQuestion, dnsError, nameOfServer } from '../../core/sources/dns.ts'

/** Encodes a question. An OPT record in `additionals` makes it one with EDNS. */
export function encodeQuestion({ name, type }: DnsQuestion, id: number, additionals: Answer[] = []): Uint8Array {
  return encode({ type: 'query', id, flags: RECURSION_DESIRED, questions: [{ name, type, class: 'IN' }], additionals })
}

/** Decodes the answer to the question with this id. Throws `dns_malformed` if the bytes are no DNS message, or have another id. */
export function decodeMessage(bytes: Buffer, id: number, server: string): DnsMessage {
  let message: DnsMessage
  try {
    message = decode(bytes)
  } catch (cause) {
    throw malformed(server, `${bytes.length} malformed bytes`, cause)
  }
  // dns-packet ignores the length of a record with an address, and reads one beyond the end without complaint.
  if (decode.bytes !== bytes.length) throw malformed(server, `${bytes.length} of ${decode.bytes} bytes`)
  if (message.id !== id) throw malformed(server, 'the answer to another question')
  return message
}

/** Makes the error for a question that no server answered in time. */
export function timeout({ type, name }: DnsQuestion, ...servers: string[]): RollcallError {
  return dnsError(
    'dns_timeout',
    `an answer for ${type} ${name} from ${servers.map(nameOfServer).join(', ')} in time, got none: is it reachable from here?`,
  )
}

/** Makes the error for an answer that is no DNS message. */
export function malformed(server: string, got: string, cause?: unknown): RollcallError {
  return dnsError('dns_malformed', `a DNS message from ${server}, got ${got}`, { cause })
}
