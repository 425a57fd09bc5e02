import { type ErrorCode, RollcallError } from '../core/common/error.ts'
import { visible } from '../core/model/parse-name.ts'
import { decodeText } from './decode.ts'

/** The part of rollcall that reads a file, and what to do if it cannot. */
export interface ReadAdvice {
  readonly part: string
  readonly advice: string
}

/** Reads a file with one value, as a mounted secret is. Throws `code`. */
export async function readValue(file: string, code: ErrorCode, { part, advice }: ReadAdvice): Promise<string> {
  // An import would cost each agent 1 MB of memory, also one without such a file.
  const { readFile } = process.getBuiltinModule('node:fs/promises')
  try {
    return visible(decodeText(await readFile(file))).trim()
  } catch (cause) {
    const { code: got } = cause as NodeJS.ErrnoException
    throw new RollcallError(code, `[${part}] expected to read ${file}, got ${got}: ${advice}`, { cause })
  }
}

/** Reads a file with a token. Throws `token_unreadable`. */
export async function readTokenFile(file: string, { part, advice }: ReadAdvice): Promise<string> {
  const token = await readValue(file, 'token_unreadable', { part, advice })
  // Any other text would get into a header.
  if (/^[!-~]+$/.test(token)) return token
  throw new RollcallError('token_unreadable', `[${part}] expected a token in ${file}, got something else: ${advice}`)
}
