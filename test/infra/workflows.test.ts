import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { parse } from 'yaml'
import manifest from '../../package.json' with { type: 'json' }
import { missingPrograms } from '../support/programs.ts'
import { PARTS } from '../support/suites.ts'

const ROOT = new URL('../../', import.meta.url)
const DIRECTORY = new URL('.github/workflows/', ROOT)

const jobsOf = (file: string) => parse(readFileSync(new URL(file, DIRECTORY), 'utf8')).jobs

test('the workflows and their shell commands are valid', {
  skip: missingPrograms('actionlint', 'shellcheck'),
}, () => {
  execFileSync('actionlint', { cwd: fileURLToPath(ROOT), encoding: 'utf8', stdio: 'pipe' })
})

test('every action is pinned by its commit, with the version beside it: a tag can be moved to other code', () => {
  const lines = readdirSync(DIRECTORY).flatMap((file) => readFileSync(new URL(file, DIRECTORY), 'utf8').split('\n'))
  const uses = lines.filter((line) => /\buses: (?!\.\/)/.test(line))
  assert.ok(uses.length > 5)
  for (const line of uses) assert.match(line, /uses: [\w/-]+@[0-9a-f]{40} # v\d+\.\d+\.\d+$/)
})

test("the Erlang client has the package's version and licence, because one tag publishes both", () => {
  const read = (file: string) => readFileSync(new URL(`clients/erlang/rollcall/${file}`, ROOT), 'utf8')
  for (const file of ['mix.exs', 'gleam.toml', 'src/rollcall.app.src']) {
    assert.ok(read(file).includes(`"${manifest.version}"`), file)
  }
  assert.equal(read('LICENSE'), readFileSync(new URL('LICENSE', ROOT), 'utf8'))
})

test('CI runs every part of the tests, and .ci/run offers them all', () => {
  const parts = Object.keys(PARTS)
  assert.deepEqual(jobsOf('ci.yml').world.strategy.matrix.part, parts)
  const { status, stderr } = spawnSync('bash', ['.ci/run', 'unknown'], { cwd: ROOT, encoding: 'utf8' })
  assert.deepEqual([status, stderr.match(/\[quick\|(.*)\]/)[1].split('|')], [2, parts])
})

test('no job of a release can publish before the tests have passed and a reviewer has approved', () => {
  const jobs = jobsOf('release.yml')
  function isGated(name: string): boolean {
    const needs = [jobs[name].needs ?? []].flat()
    const waitsItself = jobs[name].environment === 'release' && needs.includes('test') && needs.includes('reviewers')
    return waitsItself || needs.some(isGated)
  }
  const publishers = Object.keys(jobs).filter((name) => /"write"|secrets\./.test(JSON.stringify(jobs[name])))
  assert.ok(publishers.includes('image'))
  for (const name of publishers) assert.ok(isGated(name), name)
})
