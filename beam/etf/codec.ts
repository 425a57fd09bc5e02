// Erlang's external term format, as `term_to_binary` and `binary_to_term` use it. The decoder reads untrusted bytes, so it limits nesting and
// decompression, and never allocates more than the input justifies.
import { inflateSync } from 'node:zlib'
import {
  ATOM_EXT,
  ATOM_UTF8_EXT,
  readAtom,
  readAtomBody,
  SMALL_ATOM_EXT,
  SMALL_ATOM_UTF8_EXT,
  writeAtom,
} from './atom.ts'
import {
  endPiece,
  expectLeft,
  isByte,
  malformed,
  newReader,
  newWriter,
  putByte,
  putBytes,
  putHead,
  putShort,
  putSize,
  readByte,
  readBytes,
  type Reader,
  readShort,
  readWord,
  reserve,
  startPiece,
  take,
  unencodable,
  type Writer,
} from './bytes.ts'
import {
  NEW_PID_EXT,
  NEW_PORT_EXT,
  NEW_REFERENCE_EXT,
  NEWER_REFERENCE_EXT,
  PID_EXT,
  PORT_EXT,
  readPid,
  readPort,
  readRef,
  V4_PORT_EXT,
  writePid,
  writePort,
  writeRef,
} from './identifier.ts'
import {
  FLOAT_EXT,
  INTEGER_EXT,
  LARGE_BIG_EXT,
  NEW_FLOAT_EXT,
  readBig,
  readDecimalFloat,
  readFloat,
  SMALL_BIG_EXT,
  SMALL_INTEGER_EXT,
  writeBigint,
  writeFloat,
  writeNumber,
} from './number.ts'
import type { Atom, BitString, Export, Fun, ImproperList, Kind, NativeRecord, Term } from './term.ts'

// The tags have their names from https://www.erlang.org/doc/apps/erts/erl_ext_dist.html
const VERSION = 131
const COMPRESSED = 80
const SMALL_TUPLE_EXT = 104
const LARGE_TUPLE_EXT = 105
const NIL_EXT = 106
const STRING_EXT = 107
const LIST_EXT = 108
const BINARY_EXT = 109
const BIT_BINARY_EXT = 77
const MAP_EXT = 116
const EXPORT_EXT = 113
const NEW_FUN_EXT = 112
// Not documented yet. This is what OTP 29 writes.
const RECORD_EXT = 67

// Real terms are less deep, and the JavaScript stack allows far more.
const MAX_DEPTH = 512
// Compressed terms, such as gossip packets, are small. One inflated byte can need about 40 bytes of memory as a term.
const MAX_INFLATED_BYTES = 1_048_576

const output = newWriter()

/**
 * Encodes a term in the external term format, with the version byte. A `number` must be a safe integer or have a fraction. For 1.0
 * use a `Float`, for larger integers a `bigint`. Throws `etf` if the value is not a term or has more than 512 levels.
 */
export function encode(term: Term): Uint8Array {
  startPiece(output)
  putByte(output, VERSION)
  writeTerm(output, term, 0)
  return endPiece(output)
}

function writeTerm(writer: Writer, term: Term, depth: number): void {
  if (depth > MAX_DEPTH) throw unencodable(`at most ${MAX_DEPTH} levels`, String(depth))
  if (typeof term === 'number') return writeNumber(writer, term)
  if (typeof term === 'bigint') return writeBigint(writer, term)
  if (term === null || typeof term !== 'object')
    throw unencodable('a term (wrap a string in atom() or binary())', typeof term)
  // Lists of names and the keys of maps are atoms. To check their class first takes a quarter of the time that it takes to write them.
  if ('type' in term && term.type === 'atom') return writeAtom(writer, term.name)
  if (Array.isArray(term)) return writeList(writer, term, depth)
  if (term instanceof Uint8Array) return writeBinary(writer, term)
  if (term instanceof Map) return writeMap(writer, term, depth)
  writeKind(writer, term, depth)
}

function writeKind(writer: Writer, term: Exclude<Kind, Atom>, depth: number): void {
  switch (term.type) {
    case 'tuple':
      putSize(writer, SMALL_TUPLE_EXT, LARGE_TUPLE_EXT, term.elements.length)
      return writeElements(writer, term.elements, depth)
    case 'pid':
      return writePid(writer, term)
    case 'ref':
      return writeRef(writer, term)
    case 'port':
      return writePort(writer, term)
    case 'float':
      return writeFloat(writer, term.value)
    case 'improper':
      return writeImproperList(writer, term, depth)
    case 'bitstring':
      return writeBitString(writer, term)
    case 'export':
      return writeExport(writer, term)
    case 'fun':
    case 'record':
      return putBytes(writer, term.bytes)
    default:
      throw unencodable('a term', 'an object of unknown type')
  }
}

function writeList(writer: Writer, list: readonly Term[], depth: number): void {
  const size = list.length
  if (size === 0) return putByte(writer, NIL_EXT)
  if (size <= 0xff_ff && list.every(isByte)) {
    putByte(writer, STRING_EXT)
    putShort(writer, size)
    const at = reserve(writer, size)
    return writer.bytes.set(list, at)
  }
  putHead(writer, LIST_EXT, size)
  writeElements(writer, list, depth)
  putByte(writer, NIL_EXT)
}

function writeImproperList(writer: Writer, { elements, tail }: ImproperList, depth: number): void {
  if (elements.length === 0) throw unencodable('an element before the tail of an improper list', 'none')
  putHead(writer, LIST_EXT, elements.length)
  writeElements(writer, elements, depth)
  writeTerm(writer, tail, depth + 1)
}

function writeElements(writer: Writer, elements: readonly Term[], depth: number): void {
  for (const element of elements) writeTerm(writer, element, depth + 1)
}

function writeMap(writer: Writer, map: ReadonlyMap<Term, Term>, depth: number): void {
  putHead(writer, MAP_EXT, map.size)
  for (const [key, value] of map) {
    writeTerm(writer, key, depth + 1)
    writeTerm(writer, value, depth + 1)
  }
}

function writeBinary(writer: Writer, bytes: Uint8Array): void {
  putHead(writer, BINARY_EXT, bytes.length)
  putBytes(writer, bytes)
}

function writeBitString(writer: Writer, { bytes, bits }: BitString): void {
  if (bytes.length === 0 || !isByte(bits) || bits === 0 || bits > 8) {
    throw unencodable('bytes and 1 to 8 bits in the last', `${bytes.length} and ${bits}`)
  }
  putHead(writer, BIT_BINARY_EXT, bytes.length)
  putByte(writer, bits)
  putBytes(writer, bytes)
}

function writeExport(writer: Writer, { module, function: name, arity }: Export): void {
  if (!isByte(arity)) throw unencodable('an arity of 0 to 255', String(arity))
  putByte(writer, EXPORT_EXT)
  writeAtom(writer, module)
  writeAtom(writer, name)
  writeNumber(writer, arity)
}

/** Decodes bytes that contain exactly one term. Otherwise it works as {@link decodeFrom}. */
export function decode(bytes: Uint8Array): Term {
  const { term, next } = decodeFrom(bytes, 0)
  if (next !== bytes.length) throw malformed(next, 'the end', `${bytes.length - next} more bytes`)
  return term
}

/**
 * Decodes the term at `offset`, which begins with the version byte. `next` is the position after it. Binaries are views of `bytes`:
 * copy them before you reuse `bytes`, or to keep a small part of a large frame. An integer is a `number` if that is exact, else a
 * `bigint`; a float is always a `Float`. Throws `etf` if the bytes are malformed, have more than 512 levels or inflate to more
 * than 1 MiB. The memory use is proportional to the number of bytes.
 */
export function decodeFrom(bytes: Uint8Array, offset: number): { term: Term; next: number } {
  const reader = newReader(bytes, offset)
  const version = readByte(reader)
  if (version !== VERSION) throw malformed(offset, `version ${VERSION}`, String(version))
  const term = bytes[reader.at] === COMPRESSED ? readCompressed(reader) : readTerm(reader, 0)
  return { term, next: reader.at }
}

function readTerm(reader: Reader, depth: number): Term {
  if (depth > MAX_DEPTH) throw malformed(reader.at, `at most ${MAX_DEPTH} levels`, String(depth))
  const tag = readByte(reader)
  // The cases are compared in this order, so the most frequent tags come first.
  switch (tag) {
    case SMALL_ATOM_UTF8_EXT:
      return readAtomBody(reader, tag)
    case BINARY_EXT:
      return readBytes(reader, readWord(reader))
    case SMALL_INTEGER_EXT:
      return readByte(reader)
    case INTEGER_EXT:
      return readWord(reader) | 0
    case SMALL_TUPLE_EXT:
      return { type: 'tuple', elements: readElements(reader, readByte(reader), depth) }
    case MAP_EXT:
      return readMap(reader, depth)
    case LIST_EXT:
      return readList(reader, depth)
    case LARGE_TUPLE_EXT:
      return { type: 'tuple', elements: readElements(reader, readWord(reader), depth) }
    case NIL_EXT:
      return []
    case STRING_EXT:
      return readByteList(reader)
    case NEW_PID_EXT:
    case PID_EXT:
      return readPid(reader, tag)
    case NEWER_REFERENCE_EXT:
    case NEW_REFERENCE_EXT:
      return readRef(reader, tag)
    case V4_PORT_EXT:
    case NEW_PORT_EXT:
    case PORT_EXT:
      return readPort(reader, tag)
    case SMALL_BIG_EXT:
      return readBig(reader, readByte(reader))
    case LARGE_BIG_EXT:
      return readBig(reader, readWord(reader))
    case NEW_FLOAT_EXT:
      return readFloat(reader)
    case FLOAT_EXT:
      return readDecimalFloat(reader)
    case ATOM_UTF8_EXT:
    case ATOM_EXT:
    case SMALL_ATOM_EXT:
      return readAtomBody(reader, tag)
    case BIT_BINARY_EXT:
      return readBitString(reader)
    case EXPORT_EXT:
      return readExport(reader)
    case NEW_FUN_EXT:
      return readFun(reader, depth)
    case RECORD_EXT:
      return readRecord(reader, depth)
    default:
      throw malformed(reader.at - 1, 'the tag of a term', String(tag))
  }
}

/** Does not allocate the array in advance: each of 512 nested headers could claim as many elements as there are bytes left. */
function readElements(reader: Reader, count: number, depth: number, elements: Term[] = []): Term[] {
  expectLeft(reader, count)
  for (let index = 0; index < count; index++) elements.push(readTerm(reader, depth + 1))
  return elements
}

function readByteList(reader: Reader): number[] {
  const list: number[] = []
  for (const byte of readBytes(reader, readShort(reader))) list.push(byte)
  return list
}

function readList(reader: Reader, depth: number): Term[] | ImproperList {
  const from = reader.at
  const elements = readElements(reader, readWord(reader), depth)
  // If the tail is a list, its elements belong to this list. Copying them at each level made 200 kB with 500 levels take 3 s.
  while (reader.bytes[reader.at] === LIST_EXT) {
    reader.at++
    readElements(reader, readWord(reader), depth, elements)
  }
  const tail = readTerm(reader, depth + 1)
  if (!Array.isArray(tail)) {
    if (elements.length === 0) throw malformed(from, 'an element before the tail of an improper list', 'none')
    return { type: 'improper', elements, tail }
  }
  for (const element of tail) elements.push(element)
  return elements
}

function readMap(reader: Reader, depth: number): Map<Term, Term> {
  const from = reader.at
  const count = readWord(reader)
  expectLeft(reader, 2 * count)
  const map = new Map<Term, Term>()
  for (let index = 0; index < count; index++) {
    const key = readTerm(reader, depth + 1)
    map.set(key, readTerm(reader, depth + 1))
  }
  if (map.size !== count) throw malformed(from, `${count} different keys`, String(map.size))
  return map
}

function readBitString(reader: Reader): BitString | Uint8Array {
  const size = readWord(reader)
  const bits = readByte(reader)
  if (bits > 8 || (bits === 0) !== (size === 0)) {
    throw malformed(reader.at - 1, 'bytes and 1 to 8 bits in the last', `${size} and ${bits}`)
  }
  const bytes = readBytes(reader, size)
  return bits % 8 === 0 ? bytes : { type: 'bitstring', bytes, bits }
}

function readExport(reader: Reader): Export {
  const module = readAtom(reader).name
  const name = readAtom(reader).name
  const tag = readByte(reader)
  if (tag !== SMALL_INTEGER_EXT) throw malformed(reader.at - 1, 'the arity of an export', `tag ${tag}`)
  return { type: 'export', module, function: name, arity: readByte(reader) }
}

/** Keeps the bytes, but checks them first: if a malformed function were sent back, the peer would close the connection. */
function readFun(reader: Reader, depth: number): Fun {
  const from = reader.at
  const end = from + readWord(reader)
  take(reader, 1 + 16 + 4) // arity, uniq, index
  const freeVariables = readWord(reader)
  readElements(reader, 4 + freeVariables, depth) // module, old index, old uniq and pid precede the free variables
  if (reader.at !== end) throw malformed(from, `a fun of ${end - from} bytes`, String(reader.at - from))
  return { type: 'fun', bytes: Uint8Array.from(reader.bytes.subarray(from - 1, end)) }
}

/** Keeps the bytes of a native record, checked like those of a function. OTP 29 is the first release that has them. */
function readRecord(reader: Reader, depth: number): NativeRecord {
  const from = reader.at - 1
  const fields = readWord(reader)
  take(reader, 1) // whether the record is exported
  expectLeft(reader, fields)
  for (let names = 2 + fields; names > 0; names--) readAtom(reader) // module, record and fields
  readElements(reader, fields, depth)
  return { type: 'record', bytes: Uint8Array.from(reader.bytes.subarray(from, reader.at)) }
}

function readCompressed(reader: Reader): Term {
  const from = take(reader, 1)
  const size = readWord(reader)
  if (size > MAX_INFLATED_BYTES) {
    throw malformed(from, `a term that inflates to at most ${MAX_INFLATED_BYTES} bytes`, String(size))
  }
  const { buffer, engine } = inflate(reader, size)
  take(reader, engine.bytesWritten)
  const inflated = newReader(buffer, 0)
  const term = readTerm(inflated, 0)
  if (inflated.at !== size || buffer.length !== size) {
    throw malformed(from, `a term of ${size} bytes when inflated`, `${inflated.at} of ${buffer.length}`)
  }
  return term
}

interface Inflated {
  readonly buffer: Buffer
  readonly engine: { readonly bytesWritten: number }
}

function inflate(reader: Reader, size: number): Inflated {
  try {
    // With `info`, the result includes the engine, which has the number of compressed bytes. The types of Node.js lack this.
    const options = { maxOutputLength: Math.max(1, size), info: true }
    return inflateSync(reader.bytes.subarray(reader.at), options) as unknown as Inflated
  } catch (cause) {
    throw malformed(reader.at, `zlib data that inflates to ${size} bytes`, String(cause), cause)
  }
}
