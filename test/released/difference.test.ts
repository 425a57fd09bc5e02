import assert from 'node:assert/strict'
import { globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { Accepted } from './accepted/probe.ts'
import { keepDifference, linesOf, valuesOf } from './difference.ts'
import { newReleaseDirectory } from './release-directory.ts'

const VALUES: Accepted = {
  names: ['a@h', '#a@h'],
  registrations: [{ id: '1' }, { id: '2' }],
  options: [
    { paths: ['.a', '.b'], values: [1, '1'], isVariable: false },
    { paths: ['.a'], values: ['1'], isVariable: true },
  ],
}

function record(t: TestContext, names: string, values: Accepted): string {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-released-'))
  t.after(() => rmSync(directory, { recursive: true }))
  mkdirSync(join(directory, 'surface'))
  mkdirSync(join(directory, 'accepted'))
  writeFileSync(join(directory, 'surface/names.txt'), names)
  writeFileSync(join(directory, 'accepted/values.json'), JSON.stringify(values))
  return directory
}

test('a release keeps exactly the entries that the next one lacks', (t) => {
  const older = record(t, 'code old\ncode shared\n', VALUES)
  const next = record(t, 'code new\ncode shared\n', {
    names: ['a@h'],
    registrations: [{ id: '1' }],
    options: [{ paths: ['.a'], values: ['1'], isVariable: false }],
  })
  keepDifference(older, next)
  assert.deepEqual(linesOf(join(older, 'surface/names.txt')), ['code old'])
  assert.deepEqual(valuesOf(older), {
    names: ['#a@h'],
    registrations: [{ id: '2' }],
    options: [
      { paths: ['.a'], values: [1], isVariable: false },
      { paths: ['.b'], values: [1, '1'], isVariable: false },
      { paths: ['.a'], values: ['1'], isVariable: true },
    ],
  })
})

test('a release keeps no file whose entries are all in the next one', (t) => {
  const older = record(t, 'code shared\n', VALUES)
  keepDifference(older, record(t, 'code new\ncode shared\n', VALUES))
  assert.deepEqual(globSync('*/*', { cwd: older }), [])
})

test('a release cannot be recorded twice', () => {
  assert.throws(() => newReleaseDirectory('0.3.0-9a30122'), /already recorded/)
})
