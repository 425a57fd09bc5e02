import { RollcallError } from '../../core/common/error.ts'
import { checkPem } from '../pem-file.ts'

const ADVICE = "Set caFile to a file with the server's CA certificate."

/**
 * Reads the certificates of a CA. Throws `ca_unreadable` if the file cannot be read, or has a damaged certificate or
 * none. With an empty CA, TLS would trust the public CAs instead.
 */
export async function readCa(file: string): Promise<string> {
  // An import would stop a bundle of `rollcall/functions` for a browser.
  const { readFile } = process.getBuiltinModule('node:fs/promises')
  const bytes = await readFile(file).catch((cause: NodeJS.ErrnoException) => {
    throw new RollcallError('ca_unreadable', `Cannot read the CA file ${file} (${cause.code}). ${ADVICE}`, { cause })
  })
  const result = checkPem(bytes, { file, kind: 'certificate' })
  if ('pem' in result) return result.pem
  throw new RollcallError('ca_unreadable', `${file} ${result.problem} ${ADVICE}`)
}
