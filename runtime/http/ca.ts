import { RollcallError } from '../../core/common/error.ts'
import { decodePem } from '../decode.ts'
import { flawOfPem } from '../pem-file.ts'

/** Reads the certificates of a CA. Throws `ca_unreadable` if the file cannot be read or has none that is valid. */
export async function readCa(file: string): Promise<string> {
  const fail = (got: string, cause?: unknown) => {
    const advice = 'set caFile to a file with the CA of the server'
    const message = `[tls] expected CA certificates (PEM) in ${file}, got ${got}: ${advice}`
    return new RollcallError('ca_unreadable', message, { cause })
  }
  // An import would stop a bundle of `rollcall/functions` for a browser.
  const { readFile } = process.getBuiltinModule('node:fs/promises')
  let ca: string
  try {
    ca = decodePem(await readFile(file))
  } catch (cause) {
    throw fail((cause as NodeJS.ErrnoException).code ?? 'an error', cause)
  }
  // With an empty CA, TLS would trust the public CAs instead.
  if (!ca.includes('CERTIFICATE-----')) throw fail('none')
  const flaw = flawOfPem(ca, 'certificate')
  if (flaw === undefined) return ca
  throw new RollcallError('ca_unreadable', `[tls] ${file} ${flaw}`)
}
