// Encodes and decodes the messages of the handshake. handshake.ts explains their order.
import { createHash, timingSafeEqual } from 'node:crypto'
import { type DialErrorCode, RollcallError } from '../core/common/error.ts'
import type { NodeName } from '../core/model/node-name.ts'

/** What each node sends about itself in the handshake. */
export interface Introduction {
  readonly flags: bigint
  readonly creation: number
  readonly name: NodeName
}

const ALTACT_SIG = 1n << 37n

/**
 * The capability flags of a hidden node. The bits are those of OTP's dist.hrl; the manual has a wrong value for
 * MANDATORY_25_DIGEST. DIST_HDR_ATOM_CACHE and FRAGMENTS are off: with either of them, the BEAM refuses plain pass-through frames.
 */
const HIDDEN_FLAGS =
  0x4n | // EXTENDED_REFERENCES
  0x8n | // DIST_MONITOR
  0x10n | // FUN_TAGS
  0x20n | // DIST_MONITOR_NAME
  0x80n | // NEW_FUN_TAGS
  0x100n | // EXTENDED_PIDS_PORTS
  0x200n | // EXPORT_PTR_TAG
  0x400n | // BIT_BINARIES
  0x800n | // NEW_FLOATS
  0x10000n | // UTF8_ATOMS
  0x20000n | // MAP_TAG
  0x40000n | // BIG_CREATION
  0x80000n | // SEND_SENDER
  0x100000n | // BIG_SEQTRACE_LABELS
  0x400000n | // EXIT_PAYLOAD
  0x1000000n | // HANDSHAKE_23
  0x2000000n | // UNLINK_ID
  0x4000000n | // MANDATORY_25_DIGEST
  (0xdn << 32n) | // SPAWN, V4_NC, ALIAS
  ALTACT_SIG

const PUBLISHED = 1n
const NAME_ME = 1n << 33n
const DIGEST_25 = 0x4000000n
// The flags that OTP 25 requires of a peer. MANDATORY_25_DIGEST implies all of them.
const MANDATORY = 0x1070f94n
const DIGEST_BYTES = 16

/** The capability flags of a node in this process. */
export function flagsOf({ hidden }: { readonly hidden: boolean }): bigint {
  return hidden ? HIDDEN_FLAGS : HIDDEN_FLAGS | PUBLISHED
}

/** What a node in this process says about itself in a handshake. */
export function introductionOf(self: Omit<Introduction, 'flags'> & { readonly hidden: boolean }): Introduction {
  return { flags: flagsOf(self), creation: self.creation, name: self.name }
}

/** Whether a node with these flags is in `nodes()` of its peers. */
export function isVisible(flags: bigint): boolean {
  return (flags & PUBLISHED) !== 0n
}

/** Whether a node with these flags understands ALTACT_SIG_SEND. OTP 28 has added it, and OTP 30 removes ALIAS_SEND in its favour. */
export function hasAltactSignals(flags: bigint): boolean {
  return (flags & ALTACT_SIG) !== 0n
}

/** Whether a peer with these flags can connect. It must have what OTP 25 requires, and must not ask this node for a name. */
export function areSufficient(flags: bigint): boolean {
  return ((flags & DIGEST_25) !== 0n || (flags & MANDATORY) === MANDATORY) && (flags & NAME_ME) === 0n
}

/** Encodes `send_name` of version 6. */
export function encodeName({ flags, creation, name }: Introduction): Buffer {
  const head = Buffer.alloc(15)
  head.write('N', 'latin1')
  head.writeBigUInt64BE(flags, 1)
  head.writeUInt32BE(creation, 9)
  head.writeUInt16BE(name.length, 13)
  return Buffer.concat([head, Buffer.from(name, 'latin1')])
}

/** Encodes `send_challenge_reply`: this node's challenge, and the proof for the peer's challenge. */
export function encodeReply(challenge: number, proof: Buffer): Buffer {
  const head = Buffer.from('r0000', 'latin1')
  head.writeUInt32BE(challenge, 1)
  return Buffer.concat([head, proof])
}

/** Encodes `send_status`, or the reply to it. */
export function encodeStatus(status: string): Buffer {
  return Buffer.from(`s${status}`, 'latin1')
}

/** Encodes `send_challenge_ack`: the proof for the dialling node's challenge. */
export function encodeAck(proof: Buffer): Buffer {
  return Buffer.concat([Buffer.from('a', 'latin1'), proof])
}

/** Reads the text of a status. Throws `handshake_garbled`, as the other readers here do. */
export function decodeStatus(body: Buffer): string {
  if (body[0] !== 0x73) throw garbled('a status', body)
  return body.toString('latin1', 1)
}

/** Reads `send_challenge`. Ignores the bytes after the name, which are reserved for later versions. */
export function decodeChallenge(body: Buffer): Introduction & { challenge: number } {
  if (body[0] !== 0x4e || body.length < 19) throw garbled('a challenge of version 6 (OTP 23 or later)', body)
  const end = 19 + body.readUInt16BE(17)
  if (body.length < end) throw garbled('a complete name', body)
  return {
    flags: body.readBigUInt64BE(1),
    challenge: body.readUInt32BE(9),
    creation: body.readUInt32BE(13),
    name: body.toString('latin1', 19, end),
  }
}

/** The proof that its sender knows the cookie: an MD5 digest of cookie and challenge, as OTP requires. */
export function digest(cookie: string, challenge: number): Buffer {
  return createHash('md5').update(cookie, 'latin1').update(String(challenge)).digest()
}

/** Reads `send_name` of version 6. */
export function decodeName(body: Buffer): Introduction {
  if (body[0] !== 0x4e || body.length < 15) throw garbled('a name of version 6 (OTP 23 or later)', body)
  const end = 15 + body.readUInt16BE(13)
  if (body.length < end) throw garbled('a complete name', body)
  return { flags: body.readBigUInt64BE(1), creation: body.readUInt32BE(9), name: body.toString('latin1', 15, end) }
}

/** Encodes `send_challenge` of version 6. */
export function encodeChallenge({ flags, creation, name, challenge }: Introduction & { challenge: number }): Buffer {
  const head = Buffer.alloc(19)
  head.write('N', 'latin1')
  head.writeBigUInt64BE(flags, 1)
  head.writeUInt32BE(challenge, 9)
  head.writeUInt32BE(creation, 13)
  head.writeUInt16BE(name.length, 17)
  return Buffer.concat([head, Buffer.from(name, 'latin1')])
}

/** Reads `send_challenge_reply`. */
export function decodeReply(body: Buffer): { challenge: number; proof: Buffer } {
  if (body.length !== 5 + DIGEST_BYTES || body[0] !== 0x72) throw garbled('a reply', body)
  return { challenge: body.readUInt32BE(1), proof: body.subarray(5) }
}

/** Reads `send_challenge_ack`. */
export function decodeAck(body: Buffer): Buffer {
  if (body.length !== 1 + DIGEST_BYTES || body[0] !== 0x61) throw garbled('an ack', body)
  return body.subarray(1)
}

/** Whether the proof is right for this cookie and challenge. The comparison takes constant time. */
export function proves(proof: Buffer, cookie: string, challenge: number): boolean {
  return timingSafeEqual(proof, digest(cookie, challenge))
}

/** The error for bytes that are not the expected handshake message. */
export function garbled(expected: string, got: Buffer | string): RollcallError {
  const shown = typeof got === 'string' ? got : got.subarray(0, 16).toString('hex') || 'an empty frame'
  return failure(
    'handshake_garbled',
    `Invalid handshake message: expected ${expected}, got ${shown}. Check that the peer is an Erlang node, and that both nodes or neither use TLS.`,
  )
}

/** Creates the error for a failed handshake. */
export function failure(code: DialErrorCode, message: string, cause?: unknown): RollcallError {
  return new RollcallError(code, message, { cause })
}
