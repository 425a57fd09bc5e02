import { RollcallError } from '../../../core/common/error.ts'
import { excerpt } from '../../../core/common/excerpt.ts'

// A pod with all its managed fields is some 20 deep.
const MAX_DEPTH = 64
const MAX_PARTS = 1_000
const QUOTE = 0x22
const BACKSLASH = 0x5c
const LINE_FEED = 0x0a

/**
 * Gives the lines of a stream as they arrive. If the connection breaks, the last line is incomplete: text without a line break after it is
 * dropped. Throws `bad_answer` if a line has more than `maxBytes`.
 */
export async function* readLines(chunks: AsyncIterable<Uint8Array>, maxBytes: number): AsyncGenerator<string> {
  let parts: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of chunks) {
    let from = 0
    for (let end = chunk.indexOf(LINE_FEED); end >= 0; end = chunk.indexOf(LINE_FEED, from)) {
      if (bytes + end - from > maxBytes) throw invalidResponse(`a line of more than ${maxBytes} bytes`)
      const line = Buffer.concat([...parts, chunk.subarray(from, end)]).toString()
      parts = []
      bytes = 0
      from = end + 1
      if (line.trim() !== '') yield line
    }
    const rest = chunk.subarray(from)
    bytes += rest.byteLength
    if (bytes > maxBytes) throw invalidResponse(`a line of more than ${maxBytes} bytes`)
    if (rest.byteLength > 0) parts.push(rest)
    // If a line arrives byte by byte, its parts take a hundred times its size in memory.
    if (parts.length > MAX_PARTS) parts = [Buffer.concat(parts)]
  }
}

/** Parses JSON. Throws `bad_answer` if the text is not JSON, or is nested deeper than any object of the API. */
export function parseBoundedJson(text: string): unknown {
  if (isDeep(text)) throw invalidResponse(`JSON nested more than ${MAX_DEPTH} levels deep`)
  try {
    return JSON.parse(text)
  } catch (cause) {
    throw invalidResponse(`${excerpt(text)} instead of JSON`, cause)
  }
}

/** Whether brackets are nested too deeply. For each bracket a parser needs much more memory than the one byte that was sent. */
function isDeep(text: string): boolean {
  let depth = 0
  for (let index = 0; index < text.length; index++) {
    const code = text.charCodeAt(index)
    if (code === QUOTE) index = endOfString(text, index + 1)
    // `[` and `{` differ only in this bit, and so do `]` and `}`.
    else if ((code | 0x20) === 0x7b && ++depth > MAX_DEPTH) return true
    else if ((code | 0x20) === 0x7d) depth--
  }
  return false
}

/** Finds the closing quote of the string that begins at `from`, or the end if there is none. */
function endOfString(text: string, from: number): number {
  for (let end = text.indexOf('"', from); end >= 0; end = text.indexOf('"', end + 1)) {
    let escapes = 0
    while (text.charCodeAt(end - 1 - escapes) === BACKSLASH) escapes++
    if (escapes % 2 === 0) return end
  }
  return text.length
}

function invalidResponse(what: string, cause?: unknown): RollcallError {
  const message = `The server sent ${what}. Check that it is a Kubernetes API server.`
  return new RollcallError('bad_answer', message, { cause })
}
