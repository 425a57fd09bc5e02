import { RollcallError } from '../core/common/error.ts'
import { decodePem } from './decode.ts'

/** What a PEM file must contain. */
export type PemKind = 'certificate' | 'key'

/**
 * Reads a file with certificates or a private key, in any form of {@link decodePem}. An empty file means none. Throws `tls_file` if the file
 * cannot be read or used: TLS would later blame the other side for it.
 */
export async function readPem(file: string | undefined, kind: PemKind): Promise<string | undefined> {
  if (file === undefined) return undefined
  // An import would stop a bundle of `rollcall/functions` for a browser.
  const { readFile } = process.getBuiltinModule('node:fs/promises')
  const bytes = await readFile(file).catch((cause: NodeJS.ErrnoException) => {
    throw new RollcallError('tls_file', `Cannot read the PEM file ${file} (${cause.code}).`, { cause })
  })
  if (bytes.length === 0) return ''
  const pem = decodePem(bytes)
  const problem = findPemProblem(pem, kind)
  if (problem === undefined) return pem
  throw new RollcallError('tls_file', `${file} ${problem}`)
}

/** Says why TLS could use nothing in this text, to follow the name of its file. Undefined if its first certificate or key is valid. */
export function findPemProblem(pem: string, kind: PemKind): string | undefined {
  const { createPrivateKey, X509Certificate } = process.getBuiltinModule('node:crypto')
  try {
    void (kind === 'key' ? createPrivateKey(pem) : new X509Certificate(pem))
    return undefined
  } catch {
    const label = kind === 'key' ? 'PRIVATE KEY' : 'CERTIFICATE'
    if (!pem.includes(`${label}-----`))
      return `contains no ${label.toLowerCase()} in PEM format. Check that it is the right file.`
    if (kind === 'key' && pem.includes('ENCRYPTED'))
      return 'contains an encrypted key. Remove its passphrase with openssl pkey.'
    return `contains a damaged or incomplete ${kind}. Copy it again, from its BEGIN line to its END line.`
  }
}
