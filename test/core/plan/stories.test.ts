import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { runStory } from './story.ts'

const DIRECTORY = new URL('../../../docs/design/stories/', import.meta.url)

// REWRITE=1 writes the current results into the stories, so that a reviewer sees the changes as a diff.
for (const file of readdirSync(DIRECTORY).toSorted()) {
  test(file.replace('.txt', '').replaceAll('-', ' '), () => {
    const url = new URL(file, DIRECTORY)
    const text = readFileSync(url, 'utf8')
    const output = runStory(text)
    if (process.env['REWRITE'] === '1') writeFileSync(url, output)
    else assert.equal(output, text, 'the story has changed: REWRITE=1 writes what happens now')
  })
}
