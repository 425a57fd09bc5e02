import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { readTokenFile } from '../../runtime/value-file.ts'
import { temporaryDirectory } from '../support/cli-process.ts'

async function readSaved(t: TestContext, content: string | Buffer): Promise<string> {
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  const file = join(directory.path, 'saved')
  await writeFile(file, content)
  return await readTokenFile(file, 'Set tokenFile.')
}

test('a token file may have a byte order mark, any line ending and blank lines', async (t) => {
  for (const content of ['hunter2', '\ufeffhunter2\r\n', 'hunter2\r', '\nhunter2\u00a0\n\n']) {
    assert.equal(await readSaved(t, content), 'hunter2')
  }
})

test('a token file with anything else is rejected with its name and the cause, and without the token', async (t) => {
  const cases: [string | Buffer, string][] = [
    [Buffer.from('\ufeffhunter2', 'utf16le'), 'not UTF-8'],
    [Buffer.from('hunter2', 'utf16le'), 'not UTF-8'],
    [Buffer.from('hunter2\u00a0', 'latin1'), 'not UTF-8'],
    ['\n', 'is empty'],
    ['```\nhunter2\n```\n', 'a code fence'],
    ['# production\nhunter2\n', 'several lines'],
    ['hunter2\u200b', 'a zero-width space'],
    ['“hunter2”', 'a typographic quote'],
    ['"hunter2"', 'a quote at each end'],
    ['- hunter2', 'a space'],
  ]
  for (const [content, cause] of cases) {
    const message = new RegExp(`^(?!.*hunter2).*saved .*${cause}`)
    await assert.rejects(readSaved(t, content), { code: 'token_unreadable', message })
  }
})
