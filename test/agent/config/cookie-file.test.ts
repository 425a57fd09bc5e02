import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { readCookieFile } from '../../../agent/config/cookie-file.ts'
import { temporaryDirectory } from '../../support/cli-process.ts'

test('a cookie file is read as people save it, and one without a cookie is rejected with the cause', async (t) => {
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  const file = join(directory.path, 'cookie')
  assert.throws(() => readCookieFile(file), { code: 'config', message: /cannot be read \(ENOENT\)/ })
  assert.throws(() => readCookieFile(directory.path), { code: 'config', message: /is not a regular file/ })
  for (const [saved, cookies] of [
    ['secret', ['secret']],
    ['secret\n', ['secret', 'secret\n']],
    ['\uFEFFsecret\r\n', ['secret']],
  ] as const) {
    await writeFile(file, saved)
    assert.deepEqual(readCookieFile(file), cookies)
  }
  for (const [saved, message] of [
    [' \n', /is empty/],
    ['one\ntwo\n', /has several lines/],
    ['one\rtwo', /has several lines/],
    ['```\nsecret\n```\n', /has a code fence/],
    [Buffer.from('\uFEFFsecret', 'utf16le'), /cookie is not UTF-8/],
    [Buffer.from('secret', 'utf16le'), /cookie is not UTF-8/],
    [Buffer.from('sécret', 'latin1'), /cookie is not UTF-8/],
  ] as const) {
    await writeFile(file, saved)
    assert.throws(() => readCookieFile(file), { code: 'config', message })
  }
})
