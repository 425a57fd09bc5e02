import { globSync } from 'node:fs'
import { join } from 'node:path'
import { describe } from 'node:test'
import { UNIT_TESTS } from './support/suites.ts'

for (const file of globSync(UNIT_TESTS, { cwd: join(import.meta.dirname, '..') }).toSorted()) {
  describe(file, async () => void (await import(`../${file}`)))
}
