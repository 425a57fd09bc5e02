import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { STRATEGIES } from '../../../cli/init/strategies/table.ts'
import { readDocument } from '../../support/documents.ts'

describe('docs/migrating.md translates as init does', () => {
  for (const { modules, section, options, ignored } of STRATEGIES) {
    it(modules.join(' and '), async () => {
      const parts = (await readDocument('docs/migrating.md')).split(/^##+ /m)
      const part = parts.find((each) => each.startsWith(`${section}\n`)) ?? assert.fail(`expected ${section}`)
      const rows = [...part.matchAll(/^\| (.+) \| (.+) \|$/gm)]
      const has = (cell = '', option: string): boolean =>
        new RegExp(`(\`|\\{ )${option.replace('?', '\\?')}[\`:]`).test(cell)
      const missing = [
        ...Object.entries(options).flatMap(([to, { from }]) =>
          from
            .filter((key) => !rows.some(([, left, right]) => has(left, key) && has(right, to)))
            .map((key) => `${key} to ${to}`),
        ),
        ...ignored.filter((key) => !rows.some(([, left]) => has(left, key))),
      ]
      assert.deepEqual(missing, [])
    })
  }
})
