import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { STRATEGIES } from '../../../cli/init/strategies/table.ts'
import { readDocument } from '../../support/documents.ts'

/** Options that only the guide translates, by section. `init` names them and refers to it. */
const ONLY_IN_GUIDE: Readonly<Record<string, readonly string[]>> = {
  // It is an option of an entry in `list_using`.
  libcluster_consul: ['datacenters'],
  // They belong into the URL, which `init` does not copy.
  libcluster_postgres: ['ssl', 'ssl_opts', 'socket_dir', 'socket'],
}

const parts = (await readDocument('docs/guides/migrating.md')).split(/^##+ /m)

/** The rows of a section's table, each with the options that its two cells name. */
function rowsOf(section: string): { from: string[]; to: string[] }[] {
  const part = parts.find((each) => each.startsWith(`${section}\n`)) ?? assert.fail(`expected ${section}`)
  const namesIn = (cell: string, pattern: RegExp) => [...cell.matchAll(pattern)].map(([, name = '']) => name)
  return [...part.matchAll(/^\| (.+) \| (.+) \|$/gm)].map(([, left = '', right = '']) => ({
    from: namesIn(left, /`([a-z]\w*\??)[`:]/g),
    to: namesIn(right, /(?:`|\{ )(\w+)[`:]/g),
  }))
}

describe('docs/guides/migrating.md translates each option as init does', () => {
  for (const { modules, section, options, ignored } of STRATEGIES) {
    it(modules.join(' and '), () => {
      const rows = [...rowsOf(section), ...rowsOf('Common options')]
      const missing = [
        ...Object.entries(options).flatMap(([to, { from }]) =>
          from
            // The guide lists only the options whose names change.
            .filter((key) => key !== to && !rows.some((row) => row.from.includes(key) && row.to.includes(to)))
            .map((key) => `${key} to ${to}`),
        ),
        ...ignored.filter((key) => !rows.some((row) => row.from.includes(key))),
      ]
      assert.deepEqual(missing, [])
    })
  }
})

describe('init knows each option in docs/guides/migrating.md', () => {
  for (const section of new Set(STRATEGIES.map((rule) => rule.section))) {
    it(section, () => {
      const known = STRATEGIES.filter((rule) => rule.section === section).flatMap(({ options, ignored }) => [
        ...Object.values(options).flatMap(({ from }) => from),
        ...ignored,
      ])
      const unknown = rowsOf(section).flatMap(({ from }) => from.filter((key) => !known.includes(key)))
      assert.deepEqual(unknown, ONLY_IN_GUIDE[section] ?? [])
    })
  }
})
