import assert from 'node:assert/strict'
import { test } from 'node:test'
import manifest from '../../package.json' with { type: 'json' }
import { exportsPage } from '../../scripts/exports-page.ts'
import { readDocument } from '../support/documents.ts'

const page = await readDocument('docs/reference/exports.md')

function namesIn(entry: string): string[] {
  const section = page.split('\n## ').find((text) => text.startsWith(`\`${entry}\``)) ?? ''
  return [...section.matchAll(/(?<=^- |^(?:Also|Types).* )`(\w+)/gm)].map(([, name]) => name)
}

test('docs/reference/exports.md describes the exports as they are', () => {
  assert.ok(page === exportsPage(), 'docs/reference/exports.md is out of date: run npm run reference')
})

test('it has every entry, and every value of the core', async () => {
  for (const entry of Object.keys(manifest.exports).slice(1)) {
    assert.notDeepEqual(namesIn(entry.replace('.', 'rollcall')), [], entry)
  }
  for (const name of Object.keys(await import('../../core/index.ts')))
    assert.ok(namesIn('rollcall/core').includes(name), name)
})
