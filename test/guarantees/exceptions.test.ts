import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { EXCEPTIONS } from './exceptions.ts'

test('"Which setup?" shows exactly the exceptions that the suite makes', async () => {
  const page = await readFile(new URL('../../docs/which-setup.md', import.meta.url), 'utf8')
  const [, table] = /^\| Guarantee \| Not kept by .*\n.*\n((?:\|.*\n)+)/m.exec(page)
  const rows = EXCEPTIONS.map(
    ({ guarantee, setups, reason }) => `| ${guarantee} | ${setups.join(', ')} | ${reason} |\n`,
  )
  assert.equal(table, rows.join(''))
})
