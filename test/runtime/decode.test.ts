import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { decodePem } from '../../runtime/decode.ts'
import { certificateFiles, withoutTls } from '../support/tls-servers.ts'

test('a certificate is read as it is copied and as Windows exports it', { skip: withoutTls }, async () => {
  const pem = await readFile(certificateFiles().ca, 'utf8')
  const { fingerprint256, raw } = new X509Certificate(pem)
  const copies = {
    'as it is': Buffer.from(pem),
    'in UTF-16': Buffer.from(`\ufeff${pem}`, 'utf16le'),
    'indented, as in a manifest': Buffer.from(pem.replaceAll(/^/gm, '    ')),
    'on one line, as in a variable': Buffer.from(pem.replaceAll('\n', '\\n')),
    'in DER': raw,
  }
  for (const [what, bytes] of Object.entries(copies)) {
    const decoded = decodePem(bytes)
    assert.match(decoded, /^-----BEGIN CERTIFICATE-----\n/, what)
    assert.equal(new X509Certificate(decoded).fingerprint256, fingerprint256, what)
  }
})
