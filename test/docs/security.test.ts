import assert from 'node:assert/strict'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { test } from 'node:test'

const ROOT = new URL('../..', import.meta.url)
const UNITS: Readonly<Record<string, number>> = { KiB: 1_024, MiB: 1_024 ** 2 }

function read(file: string): string {
  return readFileSync(new URL(file, ROOT), 'utf8')
}

/** The number after a name, as in `NAME = 64 * 1024`, `name: 5` or `name(5`. */
function numberIn(file: string, name: string): number | undefined {
  const [, ...behind] = read(file).split(name)
  const products = behind.flatMap((rest) => /^(?: =|:|\(|,) ?([\d_]+(?: \* [\d_]+)*)/.exec(rest)?.[1] ?? [])
  return products[0]?.split(' * ').reduce((product, factor) => product * Number(factor.replaceAll('_', '')), 1)
}

test('every limit in SECURITY.md is the one in the code, and its test exists', () => {
  const rows = [
    ...read('SECURITY.md').matchAll(/^\| (.+?) \| ([\d,]+)(?: (\w+))? \| `(.+?)` in `(.+?)` \| `(.+?)` \|$/gm),
  ]
  const [, table = ''] = read('SECURITY.md').split('| input | bound |')
  assert.equal(rows.length, table.split('\n').filter((line) => line.startsWith('| ')).length)
  assert.ok(rows.length > 25)
  for (const [, input = '', amount = '', unit = '', name = '', file = '', suite = ''] of rows) {
    const bound = Number(amount.replaceAll(',', '')) * (UNITS[unit] ?? 1)
    assert.equal(numberIn(file, name), bound, `${input}: ${name} in ${file}`)
    assert.ok(existsSync(new URL(suite, ROOT)), suite)
  }
})

test('everything in SECURITY.md that an attacker cannot do has a test that tries it', () => {
  const [, table = ''] = read('SECURITY.md').split('| attacker | cannot | test |\n|---|---|---|\n')
  const rows = table.slice(0, table.indexOf('\n\n')).split('\n')
  assert.ok(rows.length > 12)
  for (const row of rows) {
    const [, file = '', name = ''] = /\| `(test\/\S+\.ts)` "(.+)" \|$/.exec(row) ?? assert.fail(row)
    assert.match(read(file).replaceAll(name, 'NAME'), /\b(test|it)\(\s*['`]NAME['`],/, `${file}: ${name}`)
  }
})

test('the largest answer that each source accepts is in SECURITY.md', () => {
  const security = read('SECURITY.md')
  const bounds = globSync('{sources,clients,agent/plugins}/**/*.ts', { cwd: ROOT }).flatMap((file) =>
    [...read(file).matchAll(/^const (MAX_\w*BYTES) = \d+ \* 1024 \* 1024$/gm)].map(
      ([, name]) => `\`${name}\` in \`${file}\``,
    ),
  )
  assert.ok(bounds.length > 5)
  for (const bound of bounds) assert.ok(security.includes(bound), `expected a row with ${bound}`)
})
