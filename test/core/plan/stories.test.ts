import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { runStory } from './story.ts'

const FOLDER = new URL('../../../docs/design/stories/', import.meta.url)

// REWRITE=1 writes the current results into the stories, so that a reviewer sees the changes as a diff.
for (const file of readdirSync(FOLDER).toSorted()) {
  test(file.replace('.txt', '').replaceAll('-', ' '), () => {
    const url = new URL(file, FOLDER)
    const text = readFileSync(url, 'utf8')
    const told = runStory(text)
    if (process.env['REWRITE'] === '1') writeFileSync(url, told)
    else assert.equal(told, text, 'the story has changed: REWRITE=1 writes what happens now')
  })
}
