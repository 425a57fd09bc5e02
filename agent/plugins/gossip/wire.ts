import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto'
import { encodeHeartbeat, type Heartbeat, parseHeartbeat } from '../../../core/sources/gossip.ts'

/** Encodes heartbeats as datagrams, and decodes them. `decode` does not throw, whatever the datagram holds. */
export interface Wire {
  /** Undefined if the format cannot express the heartbeat: libcluster's cannot say `leaving`. */
  readonly encode: (heartbeat: Required<Heartbeat>) => Uint8Array | undefined
  readonly decode: (datagram: Uint8Array) => DecodedDatagram
}

/** The heartbeat in a datagram, or why the datagram is ignored. */
export type DecodedDatagram = { heartbeat: Heartbeat } | { refused: DropReason }

/** Why a datagram is ignored. */
export type DropReason =
  'plain' | 'sealed' | 'other_secret' | 'other_wire' | 'other_version' | 'other_cluster' | 'undistributed' | 'malformed'

/** The first bytes of rollcall's own datagrams. */
export const ROLLCALL_MAGIC = Buffer.from('rollcall')
/** The first bytes of libcluster's datagrams, when they are not encrypted. */
export const LIBCLUSTER_MAGIC = Buffer.from('heartbeat::')

const VERSION = 1
const SEALED = 1
const HEAD = Buffer.concat([ROLLCALL_MAGIC, Buffer.of(VERSION, SEALED)])
const HEAD_BYTES = HEAD.length
const NONCE_BYTES = 12
const TAG_BYTES = 16
const CIPHER = 'aes-256-gcm'

/**
 * Creates rollcall's own format. A datagram is `rollcall`, a version, 1 (encrypted), a nonce, the JSON body encrypted
 * with AES-256-GCM, and its tag. The bytes before the nonce are the associated data. The key is HKDF-SHA256 (RFC 5869)
 * of the secret.
 */
export function createRollcallWire({ secret, cluster = '' }: { secret: string; cluster?: string | undefined }): Wire {
  const key = keyOf(secret)
  return {
    encode: (heartbeat) => seal(key, Buffer.from(encodeHeartbeat(heartbeat, cluster))),

    decode(datagram) {
      const bytes = Buffer.from(datagram.buffer, datagram.byteOffset, datagram.byteLength)
      if (!startsWith(bytes, ROLLCALL_MAGIC) || bytes.length < HEAD_BYTES) {
        return { refused: startsWith(bytes, LIBCLUSTER_MAGIC) ? 'other_wire' : 'malformed' }
      }
      const [version, form] = bytes.subarray(ROLLCALL_MAGIC.length)
      if (version !== VERSION) return { refused: 'other_version' }
      if (form !== SEALED) return { refused: 'plain' }
      const body = unseal(key, bytes)
      if (body === undefined) return { refused: 'other_secret' }
      const parsed = parseHeartbeat(body.toString())
      if (parsed === undefined) return { refused: 'malformed' }
      if (parsed.cluster !== cluster) return { refused: 'other_cluster' }
      return { heartbeat: parsed.heartbeat }
    },
  }
}

/** Whether the datagram begins with these bytes. */
export function startsWith(bytes: Buffer, magic: Buffer): boolean {
  return bytes.subarray(0, magic.length).equals(magic)
}

function keyOf(secret: string): Buffer {
  // There is no salt, because all nodes must derive the same key from the secret alone. The text separates this key from other keys that
  // are derived from the same secret.
  return Buffer.from(hkdfSync('sha256', secret, '', `rollcall gossip v${VERSION} ${CIPHER}`, 32))
}

/**
 * Encrypts a body. The nonce is random, because all nodes use one key and share no counter. SP 800-38D, section 8.3, then allows 2^32
 * datagrams with one key. The chance that a nonce repeats, which would help a forger, stays below 2^-32. 1,000 nodes that send a heartbeat
 * every 5 s need 8 months for as many datagrams.
 */
function seal(key: Buffer, body: Buffer): Buffer {
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES }).setAAD(HEAD)
  return Buffer.concat([HEAD, nonce, cipher.update(body), cipher.final(), cipher.getAuthTag()])
}

function unseal(key: Buffer, bytes: Buffer): Buffer | undefined {
  const from = HEAD_BYTES + NONCE_BYTES
  const to = bytes.length - TAG_BYTES
  if (to < from) return undefined
  const decipher = createDecipheriv(CIPHER, key, bytes.subarray(HEAD_BYTES, from), { authTagLength: TAG_BYTES })
  decipher.setAAD(bytes.subarray(0, HEAD_BYTES)).setAuthTag(bytes.subarray(to))
  const body = decipher.update(bytes.subarray(from, to))
  try {
    return Buffer.concat([body, decipher.final()])
  } catch {
    // `final` throws only if the tag does not match: another key, or a changed text.
    return undefined
  }
}
