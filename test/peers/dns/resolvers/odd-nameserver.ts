import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { type DecodedPacket, decode, encode, type Packet, RECURSION_DESIRED, TRUNCATED_RESPONSE } from 'dns-packet'
import { cases, type ResolverCase, type Way } from './cases.ts'

// Without EDNS, a datagram has at most this size (RFC 1035).
const PLAIN_BYTES = 512

/** The address of the nameserver that only one resolver asks, for one case. `place` is 1, or 2 for a second nameserver. */
export function addressOf(index: number, resolver: number, place: number): string {
  return `127.${index + 1}.${resolver + 1}.${place}`
}

/** The addresses of the nameservers in the resolv.conf of a case. */
export function nameserversOf({ first }: ResolverCase, index: number, resolver: number): string[] {
  return (first === undefined ? [1] : [1, 2]).map((place) => addressOf(index, resolver, place))
}

/** Serves every case on port 53, and prints one line for each question: its case, its resolver, its type and its name. */
async function serve(resolvers: number): Promise<void> {
  for (const [index, each] of cases.entries()) {
    for (let resolver = 0; resolver < resolvers; resolver++) {
      const zones = each.first === undefined ? [each.zone] : [each.first, each.zone]
      for (const [place, zone] of zones.entries()) {
        const respond = (bytes: Buffer, overTcp: boolean): Buffer | undefined => {
          const query = decode(bytes)
          const [question] = query.questions ?? []
          if (question === undefined) return undefined
          console.log(index, resolver, question.type, question.name)
          const way = { overTcp, withEdns: (query.additionals?.length ?? 0) > 0 }
          const reply = zone({ type: question.type, name: question.name.toLowerCase() }, way)
          return reply === 'silent' ? undefined : answerTo(query, reply, way)
        }
        await listen(addressOf(index, resolver, place + 1), place === 0 ? each.tcp : undefined, respond)
      }
    }
  }
  console.log('ready')
}

function answerTo(query: DecodedPacket, reply: Packet | Buffer, { overTcp, withEdns }: Way): Buffer {
  const head: Packet = { type: 'response', id: query.id ?? 0, questions: query.questions ?? [] }
  if (Buffer.isBuffer(reply)) {
    const bytes = encode({ ...head, flags: 0x0580 })
    bytes.writeUInt16BE(1, 6)
    return Buffer.concat([bytes, reply])
  }
  const [opt] = query.additionals ?? []
  const most = withEdns && opt?.type === 'OPT' ? opt.udpPayloadSize : PLAIN_BYTES
  const answers = [...(reply.answers ?? [])]
  // OTP drops a response that does not repeat this flag of the question (RFC 1035, section 4.1.1).
  const flags = (reply.flags ?? 0) | ((query.flags ?? 0) & RECURSION_DESIRED)
  let bytes = encode({ ...head, ...reply, answers, flags })
  if (overTcp) return bytes
  while (bytes.length > most) {
    answers.pop()
    bytes = encode({ ...head, ...reply, answers, flags: flags | TRUNCATED_RESPONSE })
  }
  return bytes
}

async function listen(
  address: string,
  tcp: ResolverCase['tcp'],
  respond: (bytes: Buffer, overTcp: boolean) => Buffer | undefined,
): Promise<void> {
  const udp = createSocket('udp4')
  udp.on('message', (bytes, from) => {
    const reply = respond(bytes, false)
    if (reply !== undefined) udp.send(reply, from.port, from.address)
  })
  udp.bind(53, address)
  await once(udp, 'listening')
  if (tcp === 'closed') return
  const server = createServer((socket) => {
    // A resolver may reset its connection.
    socket.on('error', () => socket.destroy())
    if (tcp !== 'silent') answerStream(socket, (bytes) => respond(bytes, true))
  })
  server.listen(53, address)
  await once(server, 'listening')
}

function answerStream(socket: Socket, respond: (bytes: Buffer) => Buffer | undefined): void {
  let received = Buffer.alloc(0)
  socket.on('data', (chunk) => {
    received = Buffer.concat([received, chunk])
    while (received.length >= 2 && received.length >= 2 + received.readUInt16BE(0)) {
      const end = 2 + received.readUInt16BE(0)
      const reply = respond(received.subarray(2, end))
      received = received.subarray(end)
      if (reply === undefined) continue
      const length = Buffer.alloc(2)
      length.writeUInt16BE(reply.length)
      socket.write(Buffer.concat([length, reply]))
    }
  })
}

if (import.meta.main) await serve(Number(process.argv[2]))
