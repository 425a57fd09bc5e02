import { type ErrorCode, RollcallError } from '../core/common/error.ts'
import { CODE_FENCE, describePasteError } from '../core/config/text/invisible-characters.ts'
import { readUtf8 } from './utf8.ts'

/** Reads a file that holds one value, such as a mounted secret. Throws `code`, with the sentence `advice` at the end of the message. */
export async function readValue(file: string, code: ErrorCode, advice: string): Promise<string> {
  const text = await readUtf8(file, (problem, cause) => new RollcallError(code, `${problem} ${advice}`, { cause }))
  return text.trim()
}

/** Reads a file with a token. Throws `token_unreadable`. */
export async function readTokenFile(file: string, advice: string): Promise<string> {
  const token = await readValue(file, 'token_unreadable', advice)
  const problem = findValueProblem(token) ?? findTokenProblem(token)
  if (problem === undefined) return token
  throw new RollcallError('token_unreadable', `${file} does not contain a valid token: it ${problem}. ${advice}`)
}

/** Says why the trimmed text of a file is not one value, to follow the name of the file. It quotes nothing. */
export function findValueProblem(text: string): string | undefined {
  if (text === '') return 'is empty'
  if (CODE_FENCE.test(text)) return 'has a code fence'
  return text.includes('\n') ? 'has several lines' : undefined
}

/** A token goes into a header, so it is printable ASCII without spaces. */
function findTokenProblem(token: string): string | undefined {
  const pasteError = describePasteError(token, true)
  if (pasteError !== undefined) return `has ${pasteError}`
  return token.includes(' ') ? 'has a space inside' : undefined
}
