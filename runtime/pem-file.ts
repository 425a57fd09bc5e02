// Reads and checks PEM files (RFC 7468). OpenSSL skips a certificate that it cannot read without an error, and TLS
// would later blame the other side.
import { RollcallError } from '../core/common/error.ts'
import { CODE_FENCE } from '../core/config/text/invisible-characters.ts'
import { type FileError, readUtf8 } from './utf8.ts'

/** What a PEM file must contain. */
export type PemKind = 'certificate' | 'key'

const BLOCK = /^-----BEGIN ([A-Z\d ]+)-----[ \t]*\n(?:(?!-----).*\n)*-----END \1-----[ \t]*$/gm
// A BEGIN or END line that is not commented out.
const BOUNDARY = /^[^#\n]*-----(BEGIN|END) /m
const CA_ADVICE = "Set caFile to a file with the server's CA certificate."
const NOT_TEXT = 'is not UTF-8 text. Save it as PEM in UTF-8, or convert a DER file with openssl.'

// A CA file is read for every request, and checking a bundle of public CAs takes tens of milliseconds.
const lastValid = new Map<string, string>()

/**
 * Reads a file with certificates or a private key. An empty file means none. Throws `tls_file` if the file cannot be
 * read or used.
 */
export async function readPem(file: string | undefined, kind: PemKind): Promise<string | undefined> {
  if (file === undefined) return undefined
  const fail: FileError = (message, cause) => new RollcallError('tls_file', message, { cause })
  const pem = await readUtf8(file, fail, NOT_TEXT)
  return pem === '' ? pem : requireUsable(pem, { file, kind, fail })
}

/**
 * Reads the certificates of a CA. Throws `ca_unreadable` if the file cannot be read, or has a damaged certificate or
 * none. With an empty CA, TLS would trust the public CAs instead.
 */
export async function readCa(file: string): Promise<string> {
  const fail: FileError = (message, cause) => new RollcallError('ca_unreadable', `${message} ${CA_ADVICE}`, { cause })
  return requireUsable(await readUtf8(file, fail, NOT_TEXT), { file, kind: 'certificate', fail })
}

function requireUsable(pem: string, { file, kind, fail }: { file: string; kind: PemKind; fail: FileError }): string {
  const use = `${kind} ${file}`
  const problem = lastValid.get(use) === pem ? undefined : findProblem(pem, kind)
  if (problem !== undefined) throw fail(`${file} ${problem}`)
  lastValid.set(use, pem)
  return pem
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
