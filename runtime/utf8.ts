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

/** Makes the error for a file that cannot be used. `problem` is a sentence that names the file. */
export type FileError = (problem: string, cause?: unknown) => Error

/** Reads a file as {@link decodeUtf8} does. Throws the error that `fail` makes if it cannot be read or is not UTF-8. */
export async function readUtf8(file: string, fail: FileError, notText = NOT_UTF8): Promise<string> {
  // An import would stop a bundle for a browser, and cost each agent 1 MB of memory.
  const { readFile } = process.getBuiltinModule('node:fs/promises')
  const bytes = await readFile(file).catch((cause: NodeJS.ErrnoException) => {
    throw fail(`Cannot read ${file} (${cause.code}).`, cause)
  })
  const text = decodeUtf8(bytes)
  if (text === undefined) throw fail(`${file} ${notText}`)
  return text
}
