import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { ERLANG_LIMITS, LIMITS } from './security-claims.ts'

const ROOT = new URL('../..', import.meta.url)
const UNITS: Readonly<Record<string, number>> = { KiB: 1_024, MiB: 1_024 ** 2, s: 1_000 }
const ROWS = { ...LIMITS, ...ERLANG_LIMITS }
const ALL_LIMITS = Object.values(ROWS).flat()

function read(file: string): string {
  return readFileSync(new URL(file, ROOT), 'utf8')
}

/** The number after a name, as in `NAME = 64 * 1024`, `name: 5` or `name(5`. */
function numberIn(file: string, name: string): number | undefined {
  const [, ...after] = read(file).split(name)
  const products = after.flatMap((rest) => /^(?: =|:|\(|,) ?([\d_]+(?: \* [\d_]+)*)/.exec(rest)?.[1] ?? [])
  return products[0]?.split(' * ').reduce((product, factor) => product * Number(factor.replaceAll('_', '')), 1)
}

/** The cells of each row of the table in SECURITY.md that has this header. */
function rowsOf(header: string): string[][] {
  const [, rest = assert.fail(`SECURITY.md has no table ${header}`)] = read('SECURITY.md').split(`${header}\n`)
  const [, ...rows] = rest.slice(0, rest.indexOf('\n\n')).split('\n')
  return rows.map((row) => row.slice(2, -2).split(' | '))
}

test('every limit is the one in the code', () => {
  assert.ok(ALL_LIMITS.length > 25)
  for (const { text, name, file } of ALL_LIMITS) {
    const [amount = '', unit = ''] = text.split(/,? /)
    const limit = Number(amount.replaceAll(',', '')) * (UNITS[unit] ?? 1)
    assert.equal(numberIn(file, name), limit, `${text}: ${name} in ${file}`)
  }
})

test('the table of input limits has exactly the claimed limits, and says what happens beyond them', () => {
  const rows = rowsOf('| Input | Limits | Beyond a limit |')
  const claimed = Object.entries(ROWS).map(
    ([input, limits]) => `${input}: ${limits.map(({ text }) => text).join('; ')}`,
  )
  assert.deepEqual(rows.map(([input, limits]) => `${input}: ${limits}`).sort(), claimed.sort())
  for (const [input, , beyond] of rows) assert.ok(beyond, input)
})

test('the response size limit of every source is listed', () => {
  const listed = ALL_LIMITS.map(({ name, file }) => `${name} in ${file}`)
  const found = globSync('{sources,clients,agent/plugins}/**/*.ts', { cwd: ROOT }).flatMap((file) =>
    [...read(file).matchAll(/^const (MAX_\w*BYTES) = \d+ \* 1024 \* 1024$/gm)].map(([, name]) => `${name} in ${file}`),
  )
  assert.ok(found.length > 5)
  for (const limit of found) assert.ok(listed.includes(limit), `Add ${limit} to security-claims.ts.`)
})
