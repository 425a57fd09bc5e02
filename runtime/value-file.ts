import { type ErrorCode, RollcallError } from '../core/common/error.ts'
import { visible } from '../core/model/parse-name.ts'
import { decodeText } from './decode.ts'

/** Reads a file that holds one value, such as a mounted secret. Throws `code`, with the sentence `advice` at the end of the message. */
export async function readValue(file: string, code: ErrorCode, advice: string): Promise<string> {
  // An import would cost each agent 1 MB of memory, also one without such a file.
  const { readFile } = process.getBuiltinModule('node:fs/promises')
  try {
    return visible(decodeText(await readFile(file))).trim()
  } catch (cause) {
    const { code: got } = cause as NodeJS.ErrnoException
    throw new RollcallError(code, `Cannot read ${file} (${got}). ${advice}`, { cause })
  }
}

/** Reads a file with a token. Throws `token_unreadable`. */
export async function readTokenFile(file: string, advice: string): Promise<string> {
  const token = await readValue(file, 'token_unreadable', advice)
  // Any other text would get into a header.
  if (/^[!-~]+$/.test(token)) return token
  throw new RollcallError('token_unreadable', `${file} does not contain a valid token. ${advice}`)
}
