import { createCipheriv, createDecipheriv, createHash, randomBytes } from 'node:crypto'
import { RollcallError } from '../../../core/common/error.ts'
import { isNodeName, type NodeName } from '../../../core/model/node-name.ts'
import { decode as decodeTerm, encode as encodeTerm } from '../../../beam/etf/codec.ts'
import { atom, isAtom, type Term } from '../../../beam/etf/term.ts'
import { type DecodedDatagram, LIBCLUSTER_MAGIC, ROLLCALL_MAGIC, startsWith, type Wire } from './wire.ts'

const BLOCK_BYTES = 16
const CIPHER = 'aes-256-cbc'
const COMPRESSED = 80
const VERSION_AND_MAP = Buffer.of(131, 116, 0, 0, 0, 1)

/**
 * Creates the format of libcluster's Gossip strategy. A datagram is `heartbeat::` and then `%{node: name}` in the external term format. With a
 * secret, it is an IV and then this text in AES-256-CBC. The key is the SHA-256 of the secret. The datagrams have no time and no
 * authentication, so an attacker can replay them, and can forge one from two others. Other keys of the map are ignored.
 */
export function createLibclusterWire({ secret }: { secret?: string | undefined }): Wire {
  const key = secret === undefined ? undefined : createHash('sha256').update(secret).digest()
  return {
    encode({ node, status }) {
      if (status === 'leaving') return undefined
      const text = heartbeatOf(node)
      return key === undefined ? text : encrypt(key, text)
    },

    decode(datagram) {
      const bytes = Buffer.from(datagram.buffer, datagram.byteOffset, datagram.byteLength)
      if (startsWith(bytes, ROLLCALL_MAGIC)) return { refused: 'other_wire' }
      const isPlain = startsWith(bytes, LIBCLUSTER_MAGIC)
      if (key === undefined)
        return isPlain ? readHeartbeat(bytes) : { refused: isSealed(bytes) ? 'sealed' : 'malformed' }
      if (isPlain) return { refused: 'plain' }
      if (!isSealed(bytes)) return { refused: 'malformed' }
      const text = decrypt(key, bytes)
      return text === undefined || !startsWith(text, LIBCLUSTER_MAGIC)
        ? { refused: 'other_secret' }
        : readHeartbeat(text)
    },
  }
}

/**
 * Encodes a heartbeat without a secret. Nodes send atoms as `utf8` from OTP 26 on, and sent them as `latin1` before. Every OTP reads both.
 */
export function heartbeatOf(node: NodeName, atoms: 'utf8' | 'latin1' = 'utf8'): Buffer {
  if (atoms === 'utf8') {
    return Buffer.concat([LIBCLUSTER_MAGIC, encodeTerm(new Map([[atom('node'), atom(node)]]))])
  }
  return Buffer.concat([LIBCLUSTER_MAGIC, VERSION_AND_MAP, latin1Atom('node'), latin1Atom(node)])
}

function latin1Atom(name: string): Buffer {
  return Buffer.concat([Buffer.of(100, name.length >> 8, name.length & 255), Buffer.from(name, 'latin1')])
}

function readHeartbeat(text: Buffer): DecodedDatagram {
  const term = text.subarray(LIBCLUSTER_MAGIC.length)
  // libcluster never compresses. A few compressed bytes can become a megabyte, which takes a millisecond to read.
  if (term[1] === COMPRESSED) return { refused: 'malformed' }
  const node = nodeIn(term)
  if (node === 'nonode@nohost') return { refused: 'undistributed' }
  return isNodeName(node) ? { heartbeat: { node, status: 'up' } } : { refused: 'malformed' }
}

function nodeIn(bytes: Buffer): string | undefined {
  const term = termOf(bytes)
  if (!(term instanceof Map)) return undefined
  for (const [key, value] of term) {
    if (isAtom(key, 'node')) return isAtom(value) ? value.name : undefined
  }
  return undefined
}

function termOf(bytes: Buffer): Term | undefined {
  try {
    return decodeTerm(bytes)
  } catch (error) {
    if (error instanceof RollcallError) return undefined
    throw error
  }
}

function isSealed({ length }: Buffer): boolean {
  return length >= 2 * BLOCK_BYTES && length % BLOCK_BYTES === 0
}

function encrypt(key: Buffer, text: Buffer): Buffer {
  const iv = randomBytes(BLOCK_BYTES)
  const cipher = createCipheriv(CIPHER, key, iv)
  return Buffer.concat([iv, cipher.update(text), cipher.final()])
}

function decrypt(key: Buffer, bytes: Buffer): Buffer | undefined {
  const decipher = createDecipheriv(CIPHER, key, bytes.subarray(0, BLOCK_BYTES))
  const text = decipher.update(bytes.subarray(BLOCK_BYTES))
  try {
    return Buffer.concat([text, decipher.final()])
  } catch {
    // With whole blocks `final` throws only for wrong padding, so the datagram has another key.
    return undefined
  }
}
