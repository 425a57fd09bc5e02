import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { RollcallError } from '../../core/common/error.ts'
import * as entry from '../../clients/typescript/with-core.ts'

const ROOT = join(import.meta.dirname, '../..')
// A code with a part from outside: the status of a response, or the response code of a DNS server.
const FAMILIES = ['http_<status>', 'dns_<response>']
const TYPE = 'core/common/error-code.ts'

const read = (file: string) => readFileSync(join(ROOT, file), 'utf8')
const found = (text: string, pattern: RegExp) => Array.from(text.matchAll(pattern), ([, part = '']) => part)
const codes = found(read(TYPE), /^ {2}\| '(\w+)'$/gm)
const program = globSync('{core,runtime,beam,sources,clients,functions,agent,cli}/**/*.ts', { cwd: ROOT })
  .filter((file) => file !== TYPE)
  .map(read)
  .join('\n')

test('docs/reference/errors.md has one cause and next step for every error code, and no others', () => {
  const cells = found(read('docs/reference/errors.md'), /^\| (`.*?) \| .+? \| .+? \|$/gm)
  assert.deepEqual(found(cells.join(), /`(.+?)`/g).toSorted(), [...codes, ...FAMILIES].toSorted())
})

// The compiler checks the errors that are thrown. These have the type `string`, because they may come from a user's program too.
test('an error that is written as data has a known code, and so has a reason of the health', () => {
  const written = found(program, /\b(?:code:|problem\(\d+,) '([a-z]\w*)'/g)
  const reasons = found(read('docs/guides/health.md'), /^\| `(\w+)` \| (?:`degraded`|`unknown`|No effect) \|/gm)
  assert.ok(written.length > 0)
  assert.deepEqual(
    written.filter((code) => !codes.includes(code) && !reasons.includes(code)),
    [],
  )
})

test('the error that the package exports takes a code of the user, also in a subclass', () => {
  class InventoryError extends entry.RollcallError {}
  assert.equal(entry.RollcallError, RollcallError)
  const error = new InventoryError('inventory_down', 'no answer')
  assert.deepEqual(entry.describeError(error), { code: 'inventory_down', message: 'no answer' })
})
