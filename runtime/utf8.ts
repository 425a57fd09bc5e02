/** What is wrong with a file that {@link decodeUtf8} refuses. It follows the name of the file. */
export const NOT_UTF8 = 'is not UTF-8 text. Save it as UTF-8.'

/** Decodes text, without its byte order mark and with `\n` for every line ending. Undefined if it is not UTF-8. */
export function decodeUtf8(bytes: Uint8Array): string | undefined {
  // UTF-16 without a byte order mark is valid UTF-8, with a NUL beside each ASCII character.
  if (bytes.includes(0)) return undefined
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes).replace(/\r\n?/g, '\n')
  } catch {
    return undefined
  }
}
