/** The code under test: it gets bytes from outside and must keep its rules. */
export interface Target {
  /** Valid inputs to start with. */
  readonly seeds: readonly (Uint8Array | string)[]
  /** Words of the format, which the mutator inserts unchanged. */
  readonly words?: readonly (Uint8Array | string)[]
  /** For JSON inputs, the mutator also changes values, because a changed byte rarely leaves valid JSON. */
  readonly isJson?: boolean
  /** The number of inputs that take about three seconds. `npm run test:world` runs as many. */
  readonly inputs: number
  /** Runs one input. Throws if a rule is broken. A correct refusal is not an error. */
  readonly run: (input: Uint8Array) => void | Promise<void>
  /** Throws if the target refused every input, because such a run proves nothing. */
  readonly checkReach?: () => void
  readonly close?: () => Promise<void>
}

/** The bytes of an input or a word that may be written as text. */
export function bytesOf(value: Uint8Array | string): Uint8Array {
  return typeof value === 'string' ? Buffer.from(value) : value
}

/** Joins parts into one input. {@link partsOf} splits it again. */
export function joinParts(parts: readonly (Uint8Array | string)[]): Uint8Array {
  return Buffer.concat(
    parts.flatMap((part) => {
      const bytes = bytesOf(part)
      return [Buffer.of(bytes.length >> 8, bytes.length & 255), bytes]
    }),
  )
}

/**
 * Splits any bytes into parts. Each part has a 16-bit length before it. A length that is too large is cut, so that every input is usable.
 */
export function partsOf(input: Uint8Array, maxParts = 64): Buffer[] {
  const bytes = Buffer.from(input.buffer, input.byteOffset, input.byteLength)
  const parts: Buffer[] = []
  for (let at = 0; at + 2 <= bytes.length && parts.length < maxParts;) {
    const end = Math.min(bytes.length, at + 2 + bytes.readUInt16BE(at))
    parts.push(bytes.subarray(at + 2, end))
    at = end
  }
  return parts
}

/** Replaces a marker with a value of the same length, which only the other side of the connection can know. */
export function replaceMarker(bytes: Uint8Array, marker: Uint8Array, by: Uint8Array): Buffer {
  const copy = Buffer.from(bytes)
  for (let at = copy.indexOf(marker); at >= 0; at = copy.indexOf(marker, at + marker.length)) copy.set(by, at)
  return copy
}
