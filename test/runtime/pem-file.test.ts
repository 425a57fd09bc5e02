import assert from 'node:assert/strict'
import { createPrivateKey } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { readCa } from '../../runtime/http/ca.ts'
import { fetchTrusting } from '../../runtime/http/node-fetch.ts'
import { readPem } from '../../runtime/pem-file.ts'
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
  it('is trusted wherever its line breaks are', async (t) => {
    const { ca, other, saved } = await setUp(t)
    const { url } = await serveTls(t, 'good', (_request, response) => void response.end('trusted'))
    const forms = {
      'joined, the CA first': `${ca.trim()}${other}`,
      'joined, the CA last': `${other.trim()}${ca}`,
      'joined with a byte order mark between': `${other}\ufeff${ca}`,
      'on one line': ca.replaceAll('\n', ''),
      'on one line with spaces': ca.replaceAll('\n', ' '),
      'with empty lines': ca.replaceAll('\n', '\n\n'),
      'as a JSON string from Windows': JSON.stringify(ca.replaceAll('\n', '\r\n')),
    }
    for (const [form, text] of Object.entries(forms)) {
      assert.equal(await (await fetchTrusting(await saved(text))(url)).text(), 'trusted', form)
    }
    const commentedOut = await saved(`${other}# ${ca.replaceAll('\n', ' ')}\n`)
    await assert.rejects(fetchTrusting(commentedOut)(url), { code: 'UNABLE_TO_VERIFY_LEAF_SIGNATURE' })
  })

  it('gives a key that stands on one line, or right behind its certificate', async (t) => {
    const { ca, key, saved } = await setUp(t)
    for (const text of [key.replaceAll('\n', ' '), `${ca.trim()}${key}`]) {
      assert.ok(createPrivateKey(String(await readPem(await saved(text), 'key'))).equals(createPrivateKey(key)))
    }
  })

  it('that cannot be used is named with the cause', async (t) => {
    const { ca, key, saved } = await setUp(t)
    const damaged = /saved\.pem contains a damaged or incomplete certificate/
    await assert.rejects(readCa(await saved(ca.replace(/\n.*\n/, '\n'))), { code: 'ca_unreadable', message: damaged })
    const locked = createPrivateKey(key).export({
      type: 'pkcs8',
      format: 'pem',
      cipher: 'aes-128-cbc',
      passphrase: 'a',
    })
    for (const [text, kind, message] of [
      [ca.slice(0, 200), 'certificate', damaged],
      [key, 'certificate', /saved\.pem contains no certificate/],
      [ca, 'key', /saved\.pem contains no private key/],
      [locked, 'key', /saved\.pem contains an encrypted key/],
    ] as const) {
      await assert.rejects(readPem(await saved(text), kind), { code: 'tls_file', message })
    }
  })
})
