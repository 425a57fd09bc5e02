import assert from 'node:assert/strict'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { fetchTrusting } from '../../runtime/http/node-fetch.ts'
import { readCa, readPem } from '../../runtime/pem-file.ts'
import { temporaryDirectory } from '../support/cli-process.ts'
import { certificateFiles, serveTls, withoutTls } from '../support/tls-servers.ts'

async function setUp(t: TestContext) {
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  const files = certificateFiles()
  const [ca, other, key] = await Promise.all(
    [files.ca, files.certificates.elsewhere, files.key].map((file) => readFile(file, 'utf8')),
  )
  const file = join(directory.path, 'saved.pem')
  return { ca, other, key, saved: (text: string | Buffer) => writeFile(file, text).then(() => file) }
}

describe('a PEM file', { skip: withoutTls }, () => {
  it('is trusted with a byte order mark, CRLF, and other certificates or comments around it', async (t) => {
    const { ca, other, saved } = await setUp(t)
    const { url } = await serveTls(t, 'good', (_request, response) => void response.end('trusted'))
    const forms = [`\ufeff${ca}`, ca.replaceAll('\n', '\r\n'), ca.trim(), `${other}\n# Zürich\nsubject=CN=a\n${ca}\n\n`]
    for (const text of forms) assert.equal(await (await fetchTrusting(await saved(text))(url)).text(), 'trusted')
    const commentedOut = await saved(`${other}${ca.replaceAll(/^/gm, '# ')}`)
    await assert.rejects(fetchTrusting(commentedOut)(url), { code: 'UNABLE_TO_VERIFY_LEAF_SIGNATURE' })
  })

  it('gives a key that follows its certificate', async (t) => {
    const { ca, key, saved } = await setUp(t)
    assert.ok(createPrivateKey(String(await readPem(await saved(ca + key), 'key'))).equals(createPrivateKey(key)))
  })

  it('is rejected if any of its certificates is damaged, because TLS would skip that one', async (t) => {
    const { ca, other, saved } = await setUp(t)
    const forms = {
      'joined without a line break': `${other.trim()}${ca}`,
      indented: `${other}${ca.replaceAll(/^/gm, '  ')}`,
      'on one line': `${other}${ca.replaceAll('\n', ' ')}`,
      'as a JSON string': `${other}${JSON.stringify(ca)}`,
      'without one of its lines': `${other}${ca.replace(/\n.*\n/, '\n')}`,
      truncated: `${other}${ca.slice(0, 200)}`,
    }
    assert.ok(await readCa(await saved(other + ca)))
    for (const [form, text] of Object.entries(forms)) {
      const message = /saved\.pem contains a damaged or incomplete certificate/
      await assert.rejects(readCa(await saved(text)), { code: 'ca_unreadable', message }, form)
    }
  })

  it('that cannot be used is named with the cause', async (t) => {
    const { ca, key, saved } = await setUp(t)
    const damaged = /saved\.pem contains a damaged or incomplete certificate/
    const locked = createPrivateKey(key).export({
      type: 'pkcs8',
      format: 'pem',
      cipher: 'aes-128-cbc',
      passphrase: 'a',
    })
    for (const [text, kind, message] of [
      [ca.slice(0, 200), 'certificate', damaged],
      [`\`\`\`\n${ca}\`\`\`\n`, 'certificate', /saved\.pem contains a code fence/],
      [Buffer.from(ca, 'utf16le'), 'certificate', /saved\.pem is not UTF-8/],
      [new X509Certificate(ca).raw, 'certificate', /saved\.pem is not UTF-8.* DER/],
      [key.replaceAll('\n', ' '), 'key', /saved\.pem contains a damaged or incomplete key/],
      [key, 'certificate', /saved\.pem contains no certificate/],
      [ca, 'key', /saved\.pem contains no private key/],
      [locked, 'key', /saved\.pem contains an encrypted key/],
    ] as const) {
      await assert.rejects(readPem(await saved(text), kind), { code: 'tls_file', message })
    }
  })
})
