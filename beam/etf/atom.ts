import { isAscii, isUtf8 } from 'node:buffer'
import type { Atom } from './term.ts'
import {
  malformed,
  putByte,
  putBytes,
  putShort,
  type Reader,
  readByte,
  readShort,
  reserve,
  take,
  unencodable,
  type Writer,
} from './bytes.ts'

// The tags have their names from https://www.erlang.org/doc/apps/erts/erl_ext_dist.html
/** Tag of an atom in UTF-8, with a length of 8 bits. */
export const SMALL_ATOM_UTF8_EXT = 119
/** Tag of an atom in UTF-8, with a length of 16 bits. */
export const ATOM_UTF8_EXT = 118
/** Tag of an atom in Latin-1, with a length of 16 bits. Deprecated. */
export const ATOM_EXT = 100
/** Tag of an atom in Latin-1, with a length of 8 bits. Deprecated. */
export const SMALL_ATOM_EXT = 115

// The limit of the BEAM.
const MAX_CHARACTERS = 255

/** Writes an atom in UTF-8. Throws `etf` if the name is longer than 255 characters or is not valid Unicode. */
export function writeAtom(writer: Writer, name: string): void {
  const size = name.length
  if (size > MAX_CHARACTERS) return writeUnicodeAtom(writer, name)
  const at = reserve(writer, 2 + size)
  const { bytes } = writer
  bytes[at] = SMALL_ATOM_UTF8_EXT
  bytes[at + 1] = size
  let all = 0
  for (let index = 0; index < size; index++) {
    const code = name.charCodeAt(index)
    bytes[at + 2 + index] = code
    all |= code
  }
  if (all < 128) return
  writer.at = at
  writeUnicodeAtom(writer, name)
}

function writeUnicodeAtom(writer: Writer, name: string): void {
  const characters = Array.from(name).length
  if (characters > MAX_CHARACTERS || !name.isWellFormed()) {
    throw unencodable(`an atom of at most ${MAX_CHARACTERS} characters of Unicode`, JSON.stringify(name))
  }
  const bytes = Buffer.from(name)
  putByte(writer, bytes.length < 256 ? SMALL_ATOM_UTF8_EXT : ATOM_UTF8_EXT)
  if (bytes.length < 256) putByte(writer, bytes.length)
  else putShort(writer, bytes.length)
  putBytes(writer, bytes)
}

/** Reads an atom in any of its four encodings. */
export function readAtom(reader: Reader): Atom {
  return readAtomBody(reader, readByte(reader))
}

/** Reads the rest of an atom after its tag. */
export function readAtomBody(reader: Reader, tag: number): Atom {
  switch (tag) {
    case SMALL_ATOM_UTF8_EXT:
      return readAtomName(reader, readByte(reader), 'utf8')
    case ATOM_UTF8_EXT:
      return readAtomName(reader, readShort(reader), 'utf8')
    case SMALL_ATOM_EXT:
      return readAtomName(reader, readByte(reader), 'latin1')
    case ATOM_EXT:
      return readAtomName(reader, readShort(reader), 'latin1')
    default:
      throw malformed(reader.at - 1, 'an atom', `tag ${tag}`)
  }
}

interface SeenAtom {
  readonly atom: Atom
  readonly size: number
  readonly view: DataView
}

// A cache with the last ASCII atom for each hash, because peers send the same few atoms again and again. Its size is fixed, so a peer
// that always sends new atoms cannot fill the memory.
const seenAtoms: (SeenAtom | undefined)[] = Array.from({ length: 4096 }, () => undefined)

function readAtomName(reader: Reader, size: number, encoding: 'utf8' | 'latin1'): Atom {
  const from = take(reader, size)
  const slot = slotOf(reader.view, from, size)
  const seen = seenAtoms[slot]
  if (seen !== undefined && seen.size === size && isAt(reader.view, from, seen)) return seen.atom
  const bytes = reader.bytes.subarray(from, reader.at)
  if (size > MAX_CHARACTERS || !isAscii(bytes)) return { type: 'atom', name: unicodeName(reader, from, encoding) }
  const atom: Atom = { type: 'atom', name: bytes.toString('latin1') }
  seenAtoms[slot] = { atom, size, view: new DataView(Uint8Array.from(bytes).buffer) }
  return atom
}

/** A hash of 12 bits. It uses the first four bytes and the last eight, because similar names differ near their end. */
function slotOf(view: DataView, from: number, size: number): number {
  if (size < 4) return Math.imul(shortWordAt(view, from, size), 0x9e3779b1) >>> 20
  const last = from + size - 4
  let hash = Math.imul(view.getInt32(from, true) ^ size, 0x9e3779b1)
  if (size > 8) hash = Math.imul(hash ^ (hash >>> 15) ^ view.getInt32(last - 4, true), 0x9e3779b1)
  if (size > 4) hash = Math.imul(hash ^ (hash >>> 15) ^ view.getInt32(last, true), 0x9e3779b1)
  return hash >>> 20
}

/** Whether the atom's bytes are at this position. Compares four bytes at a time; the last four may overlap those before. */
function isAt(all: DataView, from: number, { size, view }: SeenAtom): boolean {
  if (size < 4) return shortWordAt(all, from, size) === shortWordAt(view, 0, size)
  const last = size - 4
  for (let index = 0; index < last; index += 4) {
    if (all.getInt32(from + index, true) !== view.getInt32(index, true)) return false
  }
  return all.getInt32(from + last, true) === view.getInt32(last, true)
}

function shortWordAt(view: DataView, from: number, size: number): number {
  let word = 0
  for (let index = 0; index < size; index++) word = word * 256 + view.getUint8(from + index)
  return word
}

function unicodeName(reader: Reader, from: number, encoding: 'utf8' | 'latin1'): string {
  const bytes = reader.bytes.subarray(from, reader.at)
  if (encoding === 'utf8' && !isUtf8(bytes)) throw malformed(from, 'an atom in UTF-8', 'invalid UTF-8')
  const name = bytes.toString(encoding)
  const characters = Array.from(name).length
  if (characters <= MAX_CHARACTERS) return name
  throw malformed(from, `an atom of at most ${MAX_CHARACTERS} characters`, String(characters))
}
