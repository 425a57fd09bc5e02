// Bounds-checked reading and buffered writing of bytes, for the codec.
import { RollcallError } from '../../core/common/error.ts'

/** Bytes to read, and the position `at` of the next one. Integers are big-endian. Reading beyond the end throws `etf`. */
export interface Reader {
  readonly bytes: Buffer
  readonly view: DataView
  readonly end: number
  at: number
}

/** Creates a reader of these bytes, without copying them. */
export function newReader(bytes: Uint8Array, at: number): Reader {
  const { buffer, byteOffset, byteLength } = bytes
  const view = new DataView(buffer, byteOffset, byteLength)
  return { bytes: Buffer.from(buffer, byteOffset, byteLength), view, end: byteLength, at }
}

/** Skips `count` bytes and returns their position. */
export function take(reader: Reader, count: number): number {
  expectLeft(reader, count)
  const from = reader.at
  reader.at = from + count
  return from
}

/** Throws `etf` if fewer than `count` bytes are left. */
export function expectLeft(reader: Reader, count: number): void {
  const left = reader.end - reader.at
  if (count > left) throw malformed(reader.at, `at least ${count} more bytes`, String(left))
}

/** Reads an unsigned integer of 8 bits. */
export function readByte(reader: Reader): number {
  const from = take(reader, 1)
  return reader.view.getUint8(from)
}

/** Reads an unsigned integer of 16 bits. */
export function readShort(reader: Reader): number {
  const from = take(reader, 2)
  return reader.view.getUint16(from)
}

/** Reads an unsigned integer of 32 bits. */
export function readWord(reader: Reader): number {
  const from = take(reader, 4)
  return reader.view.getUint32(from)
}

/** Returns a view of the next `count` bytes, because copying a few bytes takes 30 times as long. */
export function readBytes(reader: Reader, count: number): Uint8Array {
  const from = take(reader, count)
  return new Uint8Array(reader.view.buffer, reader.view.byteOffset + from, count)
}

/** The error for bytes that cannot be decoded. */
export function malformed(at: number, expected: string, got: string, cause?: unknown): RollcallError {
  return new RollcallError('etf', `Invalid Erlang term at byte ${at}: expected ${expected}, got ${got}.`, { cause })
}

/** A buffer to write to, and the position `at` of the next byte. The piece being written begins at `start`. */
export interface Writer {
  bytes: Uint8Array
  view: DataView
  start: number
  at: number
}

// The size of Node's own reads from a socket. A term rarely needs more.
const SLAB_BYTES = 65_536

/** Creates a writer with an empty slab. */
export function newWriter(): Writer {
  const bytes = new Uint8Array(SLAB_BYTES)
  return { bytes, view: new DataView(bytes.buffer), start: 0, at: 0 }
}

/** Begins a new piece. Small pieces share a slab, because allocating memory for each takes longer than writing it. */
export function startPiece(writer: Writer): void {
  if (writer.at * 2 > SLAB_BYTES) Object.assign(writer, newWriter())
  writer.start = writer.at
}

/** Returns the bytes of the current piece. */
export function endPiece(writer: Writer): Uint8Array {
  return writer.bytes.subarray(writer.start, writer.at)
}

/** Reserves `count` bytes and returns their position. Positions from earlier calls may be wrong afterwards. */
export function reserve(writer: Writer, count: number): number {
  if (writer.at + count > writer.bytes.length) grow(writer, count)
  const at = writer.at
  writer.at = at + count
  return at
}

function grow(writer: Writer, count: number): void {
  const used = writer.at - writer.start
  const bytes = new Uint8Array(Math.max(SLAB_BYTES, 2 * used, used + count))
  bytes.set(endPiece(writer))
  Object.assign(writer, { bytes, view: new DataView(bytes.buffer), start: 0, at: used })
}

/** Writes an unsigned integer of 8 bits. Does not check the range. */
export function putByte(writer: Writer, value: number): void {
  const at = reserve(writer, 1)
  writer.view.setUint8(at, value)
}

/** Writes an unsigned integer of 16 bits. Does not check the range. */
export function putShort(writer: Writer, value: number): void {
  const at = reserve(writer, 2)
  writer.view.setUint16(at, value)
}

/** Writes an unsigned integer of 32 bits. Throws `etf` for any other number. */
export function putWord(writer: Writer, value: number): void {
  if (value !== value >>> 0) throw unencodable('an unsigned integer of 32 bits', String(value))
  const at = reserve(writer, 4)
  writer.view.setUint32(at, value)
}

/** Whether the term is an integer from 0 to 255. */
export function isByte(value: unknown): value is number {
  return typeof value === 'number' && (value & 255) === value
}

/** Writes a tag and a size of 32 bits. */
export function putHead(writer: Writer, tag: number, size: number): void {
  putByte(writer, tag)
  putWord(writer, size)
}

/** Writes a tag and a size: the small tag with 8 bits if that is enough, else the large one with 32 bits. */
export function putSize(writer: Writer, smallTag: number, largeTag: number, size: number): void {
  if (size > 255) return putHead(writer, largeTag, size)
  putByte(writer, smallTag)
  putByte(writer, size)
}

/** Copies these bytes to the writer. */
export function putBytes(writer: Writer, bytes: Uint8Array): void {
  const at = reserve(writer, bytes.length)
  writer.bytes.set(bytes, at)
}

/** The error for a value that cannot be encoded. */
export function unencodable(expected: string, got: string): RollcallError {
  return new RollcallError('etf', `Cannot encode an Erlang term: expected ${expected}, got ${got}.`)
}
