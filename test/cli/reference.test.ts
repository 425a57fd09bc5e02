import assert from 'node:assert/strict'
import { test } from 'node:test'
import { commandLines } from './command-lines.ts'
import { readDocument } from '../support/documents.ts'

test('docs/reference/cli.md has a row for every command, and for every flag with its command', async () => {
  const rows = (await readDocument('docs/reference/cli.md')).split('\n').map((row) => row.split('|').slice(1))
  const names = (cell = '', name = '') => new RegExp(`\`${name}[\` ]`).test(cell)
  const lines = await commandLines()
  assert.ok(lines.includes('rollcall status --mesh'))
  const undocumented = lines.filter((line) => {
    const [, command, flag] = /^rollcall(?: (\w+))?(?: (--[\w-]+))?/.exec(line) ?? []
    if (flag === undefined) return command !== undefined && !rows.some(([first]) => names(first, command))
    return !rows.some(([first, scope]) => names(first, flag) && (command ? names(scope, command) : scope === ' all '))
  })
  assert.deepEqual(undocumented, [])
})
