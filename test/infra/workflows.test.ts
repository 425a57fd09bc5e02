import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { missingPrograms } from '../support/programs.ts'

const ROOT = new URL('../../', import.meta.url)
const FOLDER = new URL('.github/workflows/', ROOT)

test('the workflows are valid, also the shell commands in them', {
  skip: missingPrograms('actionlint', 'shellcheck'),
}, () => {
  execFileSync('actionlint', { cwd: fileURLToPath(ROOT), encoding: 'utf8', stdio: 'pipe' })
})

test('every action is pinned by its commit, with the version beside it: a tag can be moved to other code', () => {
  const lines = readdirSync(FOLDER).flatMap((file) => readFileSync(new URL(file, FOLDER), 'utf8').split('\n'))
  const uses = lines.filter((line) => /\buses: (?!\.\/)/.test(line))
  assert.ok(uses.length > 5)
  for (const line of uses) assert.match(line, /uses: [\w/-]+@[0-9a-f]{40} # v\d+\.\d+\.\d+$/)
})
