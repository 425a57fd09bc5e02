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
    [Buffer.from('\uFEFFsecret\r\n', 'utf16le'), ['secret']],
  ] as const) {
    await writeFile(file, saved)
    assert.deepEqual(readCookieFile(file), cookies)
  }
  for (const [saved, message] of [
    [' \n', /is empty/],
    ['one\ntwo\n', /has several lines/],
  ] as const) {
    await writeFile(file, saved)
    assert.throws(() => readCookieFile(file), { code: 'config', message })
  }
})
