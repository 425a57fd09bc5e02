// A member that uses etcd as `join` uses rollcall: one connection, a key with a lease of 30 s, and a watch. It speaks
// gRPC, because etcd's JSON gateway would multiply its traffic and CPU time. The field numbers are from
// https://github.com/etcd-io/etcd/blob/main/api/etcdserverpb/rpc.proto
import { once } from 'node:events'
import { type ClientHttp2Session, connect } from 'node:http2'
import type { Member, MemberOptions } from './members-join.ts'

const TTL_S = 30
const PREFIX = 'web/'
const ALL_KEYS = { 1: PREFIX, 2: 'web0' }
const DELETE = 1
// A gRPC message follows a flag and its length.
const FRAME_HEAD = 5
let leases = 0

export async function startEtcdMember({ url, host, onPeer }: MemberOptions): Promise<Member> {
  const lease = ++leases
  const session = connect(url)
  const call = (method, request, onResponse?) =>
    once(openStream(session, method, onResponse).end(frame(request)), 'close')
  const report = (pair, isUp) => onPeer(String(valuesOf(pair, 1)[0]).slice(PREFIX.length), isUp)
  function onEvents(response) {
    for (const event of valuesOf(response, 11)) report(valuesOf(event, 2)[0], valuesOf(event, 1)[0] !== DELETE)
  }
  function onRange(response) {
    for (const pair of valuesOf(response, 2)) report(pair, true)
  }

  const value = JSON.stringify({ id: crypto.randomUUID(), address: { host, port: 3000 }, meta: {} })
  await call('Lease/LeaseGrant', { 1: TTL_S, 2: lease })
  await call('KV/Put', { 1: PREFIX + host, 2: value, 3: lease })
  const watch = openStream(session, 'Watch/Watch', onPeer && onEvents)
  watch.write(frame({ 1: encode(ALL_KEYS) }))
  await once(watch, 'data')
  await call('KV/Range', ALL_KEYS, onPeer && onRange)
  const renewals = openStream(session, 'Lease/LeaseKeepAlive')
  const timer = setInterval(() => renewals.write(frame({ 1: lease })), (TTL_S * 1_000) / 3)

  async function leave() {
    clearInterval(timer)
    await call('Lease/LeaseRevoke', { 1: lease })
    session.destroy()
  }

  return { leave, stop: leave }
}

/** Stores these members. `read` gets and parses them all, with a range request, which is linearizable by default. */
export async function openEtcdReader(url: string, members: readonly { node: string }[]) {
  const session = connect(url)
  const call = (method, request, onResponse?) =>
    once(openStream(session, method, onResponse).end(frame(request)), 'close')
  for (const member of members) await call('KV/Put', { 1: PREFIX + member.node, 2: JSON.stringify(member) })

  async function read(): Promise<unknown[]> {
    let pairs = []
    await call('KV/Range', ALL_KEYS, (response) => (pairs = valuesOf(response, 2)))
    return pairs.map((pair) => JSON.parse(String(valuesOf(pair, 5)[0])))
  }

  return { read, close: () => session.destroy() }
}

function openStream(session: ClientHttp2Session, method: string, onMessage?: (message: Buffer) => void) {
  const headers = {
    ':method': 'POST',
    ':path': `/etcdserverpb.${method}`,
    'content-type': 'application/grpc',
    te: 'trailers',
  }
  let unread = Buffer.alloc(0)
  return session.request(headers).on('data', (chunk) => {
    if (onMessage === undefined) return
    unread = Buffer.concat([unread, chunk])
    while (unread.length >= FRAME_HEAD) {
      const end = FRAME_HEAD + unread.readUInt32BE(1)
      if (unread.length < end) return
      onMessage(unread.subarray(FRAME_HEAD, end))
      unread = unread.subarray(end)
    }
  })
}

function frame(fields: object): Buffer {
  const message = encode(fields)
  const head = Buffer.alloc(FRAME_HEAD)
  head.writeUInt32BE(message.length, 1)
  return Buffer.concat([head, message])
}

/** Protobuf, for fields that are integers, strings or messages. */
function encode(fields: object): Buffer {
  const parts = Object.entries(fields).flatMap(([number, value]) => {
    if (typeof value === 'number') return [Number(number) << 3, ...varint(value)]
    const bytes = Buffer.from(value)
    return [(Number(number) << 3) | 2, ...varint(bytes.length), ...bytes]
  })
  return Buffer.from(parts)
}

function varint(value: number): number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...varint(value >> 7)]
}

/** The values of one field in a message. */
function valuesOf(message: Buffer, wanted: number): (number | Buffer)[] {
  const values = []
  let offset = 0
  function readVarint(): number {
    const byte = message[offset++]
    return byte < 0x80 ? byte : byte - 0x80 + 0x80 * readVarint()
  }
  while (offset < message.length) {
    const tag = readVarint()
    const number = readVarint()
    const hasBytes = (tag & 7) === 2
    if (tag >> 3 === wanted) values.push(hasBytes ? message.subarray(offset, offset + number) : number)
    if (hasBytes) offset += number
  }
  return values
}
