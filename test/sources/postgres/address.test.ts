import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { Client } from 'pg'
import { parseConfig } from '../../../core/config/config.ts'
import { connectPostgres, explain } from '../../../sources/postgres/connection.ts'
import { findUrlProblem, serversOf } from '../../../core/sources/postgres.ts'

/** What the client of PostgreSQL makes of the address of the first server. */
function understood(url: string) {
  const [server] = serversOf({ url, caFile: undefined })
  const { user, password, host, port, database } = new Client({ connectionString: server?.url ?? assert.fail(url) })
  return { user, password, host, port, database }
}

const place = { host: 'db.internal', port: 6_432, database: 'shop' }

describe('the address of a database', () => {
  it('takes a password as a generator makes it, with every character', async () => {
    const printable = fc.string({ unit: fc.integer({ min: 32, max: 126 }).map((code) => String.fromCharCode(code)) })
    const password = fc.oneof(printable, fc.string({ unit: 'grapheme' })).filter((text) => text.isWellFormed())
    await fc.assert(
      fc.property(password, (given) => {
        const url = `postgres://app:${given}@db.internal:6432/shop`
        // `%41` is the letter A, also in a password that was not meant so.
        if (given.includes('%') || given === '') return
        if (findUrlProblem(url) === undefined)
          assert.deepEqual(understood(url), { user: 'app', password: given, ...place })
        else assert.match(given, /@|\?[a-z]\w+[=&]/)
      }),
      { numRuns: 2_000, seed: 20_261_224 },
    )
  })

  it('takes each percent-encoded password', async () => {
    await fc.assert(
      fc.property(fc.string({ unit: 'grapheme', minLength: 1 }), (given) => {
        const url = `postgres://app:${encodeURIComponent(given)}@db.internal:6432/shop`
        assert.deepEqual(understood(url), { user: 'app', password: given, ...place })
      }),
      { numRuns: 500, seed: 20_261_224 },
    )
  })

  const read: [what: string, url: string, parts: Partial<ReturnType<typeof understood>>][] = [
    ['a # in the password', 'postgres://app:zebra#7@h:1/db', { password: 'zebra#7', host: 'h', port: 1 }],
    ['a / and an @ in the password', 'postgres://app:p@ss/w0rd@h/db', { password: 'p@ss/w0rd', host: 'h' }],
    ['a % that encodes nothing', 'postgres://app:100%/x%cd@h/db', { password: '100%/x%cd', host: 'h' }],
    ['a % beside a space that is encoded', 'postgres://app:5%%20x@h/db', { password: '5% x' }],
    ['an @ in the name of the user', 'postgres://app@shop:secret@h/db', { user: 'app@shop', password: 'secret' }],
    ['an @ in a parameter', 'postgres://app:pw@h/db?application_name=a@b', { password: 'pw', host: 'h' }],
    ['a directory with a socket', 'postgres://app@/db?host=/run/postgresql', { user: 'app', host: '/run/postgresql' }],
    ['an IPv6 address', 'postgres://app:pw@[::1]:5/db', { host: '::1', port: 5 }],
    ['the scheme of Phoenix', 'ecto://app:pw@h:5/db', { password: 'pw', host: 'h', port: 5, database: 'db' }],
    ['no credentials', 'postgres://h:5/db', { host: 'h', port: 5, database: 'db' }],
  ]
  for (const [what, url, parts] of read) {
    it(`may have ${what}`, () => {
      const found = understood(url)
      assert.deepEqual({ ...found, ...parts }, found)
    })
  }

  it('with several hosts gives one address for each, with the same password', () => {
    const servers = serversOf({ url: 'postgres://app:ze?bra@a:1,b/db', caFile: undefined })
    assert.deepEqual(
      servers.map(({ host, url }) => [host, new Client({ connectionString: url }).password]),
      [
        ['a:1', 'ze?bra'],
        ['b', 'ze?bra'],
      ],
    )
  })

  it('that can be read in two ways is refused with what to write, and without its password', () => {
    for (const url of ['postgres://app:zebra@fish/7@h', 'postgres://app:7/zebra@h', 'postgres://app:pw@h/zebra@db']) {
      const raw = { topologies: { web: { sources: [{ postgres: { url } }] } } }
      assert.throws(() => parseConfig(raw, { file: 'f', env: {} }), {
        code: 'config',
        message: /^(?!.*zebra).*postgres\.url: .*%40, %2F, %3F and %23/,
      })
    }
  })
  it('of a registry is refused when the registry opens it', async () => {
    const { signal } = new AbortController()
    const connecting = connectPostgres({ url: 'postgres://app:7/zebra@h', caFile: undefined }, { timeoutMs: 1, signal })
    await assert.rejects(connecting, {
      code: 'config',
      message: /^(?!.*zebra)url: .*%40/,
    })
  })
})

it('a word in the name of a host does not change the error for it', () => {
  const cause = Object.assign(new Error('getaddrinfo ENOTFOUND timeout.test'), { code: 'ENOTFOUND' })
  assert.equal(explain(cause, { host: 'timeout.test', url: 'postgres://timeout.test' }).code, 'unreachable')
})
