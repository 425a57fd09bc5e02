import { RollcallError } from '../../core/common/error.ts'
import { decodePem } from '../decode.ts'
import { findPemProblem } from '../pem-file.ts'

/** Reads the certificates of a CA. Throws `ca_unreadable` if the file cannot be read or has none that is valid. */
export async function readCa(file: string): Promise<string> {
  const fail = (problem: string, cause?: unknown) =>
    new RollcallError('ca_unreadable', `${problem}. Set caFile to a file with the server's CA certificate.`, { cause })
  // An import would stop a bundle of `rollcall/functions` for a browser.
  const { readFile } = process.getBuiltinModule('node:fs/promises')
  let ca: string
  try {
    ca = decodePem(await readFile(file))
  } catch (cause) {
    throw fail(`Cannot read the CA file ${file} (${(cause as NodeJS.ErrnoException).code ?? 'unknown error'})`, cause)
  }
  // With an empty CA, TLS would trust the public CAs instead.
  if (!ca.includes('CERTIFICATE-----')) throw fail(`${file} contains no certificate in PEM format`)
  const problem = findPemProblem(ca, 'certificate')
  if (problem === undefined) return ca
  throw new RollcallError('ca_unreadable', `${file} ${problem}`)
}
