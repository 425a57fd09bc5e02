// Reads and checks PEM files (RFC 7468). OpenSSL skips a certificate that it cannot read without an error, and TLS
// would later blame the other side.
import { RollcallError } from '../core/common/error.ts'
import { CODE_FENCE } from '../core/config/text/invisible-characters.ts'
import { decodeUtf8 } from './utf8.ts'

/** What a PEM file must contain. */
export type PemKind = 'certificate' | 'key'

/** The text of a PEM file, or why TLS cannot use it. `problem` follows the name of the file. */
type PemResult = { readonly pem: string } | { readonly problem: string }

const BLOCK = /^-----BEGIN ([A-Z\d ]+)-----[ \t]*\n(?:(?!-----).*\n)*-----END \1-----[ \t]*$/gm
// A BEGIN or END line that is not commented out.
const BOUNDARY = /^[^#\n]*-----(BEGIN|END) /m
const NOT_TEXT = 'is not UTF-8 text. Save it as PEM in UTF-8, or convert a DER file with openssl.'

// A CA file is read for every request, and checking a bundle of public CAs takes tens of milliseconds.
const lastValid = new Map<string, string>()

/** Reads a file with certificates or a private key. An empty file means none. Throws `tls_file` if the file cannot be read or used. */
export async function readPem(file: string | undefined, kind: PemKind): Promise<string | undefined> {
  if (file === undefined) return undefined
  // An import would stop a bundle of `rollcall/functions` for a browser.
  const { readFile } = process.getBuiltinModule('node:fs/promises')
  const bytes = await readFile(file).catch((cause: NodeJS.ErrnoException) => {
    throw new RollcallError('tls_file', `Cannot read the PEM file ${file} (${cause.code}).`, { cause })
  })
  if (bytes.length === 0) return ''
  const result = checkPem(bytes, { file, kind })
  if ('pem' in result) return result.pem
  throw new RollcallError('tls_file', `${file} ${result.problem}`)
}

/** Checks that the content of a file has a key, or certificates, and that TLS can use all of them. */
export function checkPem(bytes: Uint8Array, { file, kind }: { file: string; kind: PemKind }): PemResult {
  const pem = decodeUtf8(bytes)
  if (pem === undefined) return { problem: NOT_TEXT }
  const use = `${kind} ${file}`
  if (lastValid.get(use) === pem) return { pem }
  const problem = findProblem(pem, kind)
  if (problem !== undefined) return { problem }
  lastValid.set(use, pem)
  return { pem }
}

function findProblem(pem: string, kind: PemKind): string | undefined {
  const label = kind === 'key' ? 'PRIVATE KEY' : 'CERTIFICATE'
  if (!pem.includes(`${label}-----`))
    return `contains no ${label.toLowerCase()} in PEM format. Check that it is the right file.`
  if (CODE_FENCE.test(pem)) return 'contains a code fence. Remove those lines.'
  const blocks = pem.match(BLOCK)?.filter((block) => block.includes(`${label}-----`)) ?? []
  if (kind === 'key' && blocks.some((block) => /ENCRYPTED( PRIVATE|\n)/.test(block)))
    return 'contains an encrypted key. Remove its passphrase with openssl pkey.'
  const hasBrokenBlock = BOUNDARY.test(pem.replace(BLOCK, ''))
  if (!hasBrokenBlock && blocks.length > 0 && blocks.every((block) => isValid(block, kind))) return undefined
  const advice = 'Copy it again with its line breaks, and with nothing else on its BEGIN and END lines.'
  return `contains a damaged or incomplete ${kind}. ${advice}`
}

function isValid(block: string, kind: PemKind): boolean {
  const { createPrivateKey, X509Certificate } = process.getBuiltinModule('node:crypto')
  try {
    void (kind === 'key' ? createPrivateKey(block) : new X509Certificate(block))
    return true
  } catch {
    return false
  }
}
