// The name table of the built-in epmd, and its reply to each request. It does no I/O: server.ts owns the sockets.
import { isUtf8 } from 'node:buffer'
import { randomBytes } from 'node:crypto'
import type { Log } from '../../runtime/log.ts'
import { emitEvent } from '../../runtime/emit-event.ts'
import { ALIVE2_REQ, ALIVE2_RESP, ALIVE2_X_RESP, NAMES_REQ, PORT2_RESP, PORT_PLEASE2_REQ } from './client.ts'

const DUMP_REQ = 100
const KILL_REQ = 107

/** The size limit for a request in bytes, as in epmd itself. The longest name and extra data need two thirds of it. */
export const MAX_REQUEST_BYTES = 3_057

// The longest atom in characters, and the bytes that it needs in UTF-8.
const MAX_CHARACTERS = 255
const MAX_NAME_BYTES = 4 * MAX_CHARACTERS
// epmd itself uses select(), which allows 1,024 connections in all.
const MAX_NAMES = 1_024
// epmd sends this creation when it refuses a registration. Clients ignore it.
const NO_CREATION = 99

/** The reply to a request. If a request has none, the server closes the connection without a reply. */
export interface EpmdReply {
  readonly reply: Buffer
  /** Whether the connection stays open after the reply, until the client closes it. */
  readonly stays?: boolean
  /** Only after a successful registration: unregisters the name. Call it when the connection closes. */
  readonly release?: () => void
}

/** The client that sent a request. */
export interface EpmdClient {
  /** Whether the client runs on this machine. Only such clients may send the requests to register, dump and kill. */
  readonly isLocal: boolean
  /** The port of this epmd that the client connected to. A list of names begins with it. */
  readonly epmdPort: number
}

/** The names that are registered in an epmd. */
export interface EpmdNames {
  /** Replies to a complete request, given without its length prefix. Returns undefined if the server must close the connection. */
  handle(request: Buffer, client: EpmdClient): EpmdReply | undefined
}

/**
 * Creates an empty table of names. Its replies are those of epmd, byte for byte. One thing differs: it always refuses KILL, which
 * epmd accepts while no name is registered. It refuses STOP, as epmd does without `-relaxed_command_check`.
 * https://www.erlang.org/doc/apps/erts/erl_dist_protocol.html
 */
export function createEpmdNames(log: Log): EpmdNames {
  // The keys are the bytes of the names, because a name may be any UTF-8 text.
  const nodes = new Map<string, { port: number; reply: Buffer }>()
  // It starts at random. So a node that registers again in a new epmd does not get its old creation.
  let creation = randomBytes(4).readUInt32BE()
  let isFull = false

  function register(request: Buffer): EpmdReply | undefined {
    if (request.length < 14) return undefined
    const nameEnd = 11 + request.readUInt16BE(9)
    if (nameEnd + 2 > request.length) return undefined
    const end = nameEnd + 2 + request.readUInt16BE(nameEnd)
    const name = request.subarray(11, nameEnd)
    if (end > request.length || name.includes(0)) return undefined

    const isWide = request.readUInt16BE(5) >= 6
    const key = name.toString('latin1')
    const isRefused = !isName(name, MAX_CHARACTERS) || end - nameEnd - 2 > MAX_NAME_BYTES || nodes.has(key)
    if (isRefused) return { reply: aliveReply(isWide, 1, NO_CREATION), stays: true }
    if (nodes.size >= MAX_NAMES) {
      if (!isFull)
        emitEvent(log, { type: 'epmd_limited', names: nodes.size }, 'epmd refused a registration: too many names')
      isFull = true
      return undefined
    }
    const port = request.readUInt16BE(1)
    // A port reply repeats what was registered: port, type, protocol, versions, name and extra.
    nodes.set(key, { port, reply: Buffer.concat([Buffer.from([PORT2_RESP, 0]), request.subarray(1, end)]) })
    log.debug({ name: name.toString(), port }, 'node registered with epmd')
    return {
      reply: aliveReply(isWide, 0, nextCreation(isWide)),
      release() {
        nodes.delete(key)
        isFull = false
        log.debug({ name: name.toString(), port }, 'node unregistered from epmd')
      },
    }
  }

  function nextCreation(isWide: boolean): number {
    // 0 means none, and old nodes use 1 to 3.
    creation = creation >= 0xffffffff ? 4 : Math.max(4, creation + 1)
    return isWide ? creation : 1 + (creation % 3)
  }

  function lookUp(request: Buffer): EpmdReply | undefined {
    const name = request.subarray(1, request.at(-1) === 0 ? -1 : undefined)
    // One character less than in a registration, because epmd counts the terminating zero byte here.
    if (name.length === 0 || name.includes(0) || !isName(name, MAX_CHARACTERS - 1)) return undefined
    return { reply: nodes.get(name.toString('latin1'))?.reply ?? Buffer.from([PORT2_RESP, 1]) }
  }

  /** Lists the names, the newest first. */
  function list({ epmdPort }: EpmdClient, line: (name: string, port: number) => string): EpmdReply {
    const head = Buffer.alloc(4)
    head.writeUInt32BE(epmdPort)
    const lines = [...nodes].reverse().map(([name, { port }]) => line(name, port))
    return { reply: Buffer.concat([head, Buffer.from(lines.join(''), 'latin1')]) }
  }

  return {
    handle(request, client) {
      switch (request[0]) {
        case PORT_PLEASE2_REQ:
          return lookUp(request)
        case NAMES_REQ:
          return list(client, (name, port) => `name ${name} at port ${port}\n`)
      }
      if (!client.isLocal) return undefined
      switch (request[0]) {
        case ALIVE2_REQ:
          return register(request)
        case DUMP_REQ:
          // Node.js does not expose the file descriptor.
          return list(client, (name, port) => `active name     <${name}> at port ${port}, fd = 0\n\0`)
        case KILL_REQ:
          return { reply: Buffer.from('NO') }
      }
      return undefined
    },
  }
}

function isName(bytes: Buffer, maxCharacters: number): boolean {
  if (bytes.length > MAX_NAME_BYTES || !isUtf8(bytes)) return false
  const firstBytes = bytes.filter((byte) => (byte & 0xc0) !== 0x80)
  return firstBytes.length <= maxCharacters
}

function aliveReply(isWide: boolean, result: number, creation: number): Buffer {
  const reply = Buffer.alloc(isWide ? 6 : 4)
  reply.set([isWide ? ALIVE2_X_RESP : ALIVE2_RESP, result])
  reply.writeUIntBE(creation, 2, isWide ? 4 : 2)
  return reply
}
