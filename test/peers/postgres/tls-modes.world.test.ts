import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, suite, test } from 'node:test'
import type { RollcallError } from '../../../core/common/error.ts'
import type { RegistryOptions } from '../../../core/sources/registry.ts'
import { openPostgresStore } from '../../../functions/stores/postgres.ts'
import { connectPostgres } from '../../../sources/postgres/connection.ts'
import { runCli, temporaryDirectory } from '../../support/cli-process.ts'
import { setVariable } from '../../support/environment.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { missingPrograms, postgresPrograms } from '../../support/programs.ts'
import { itInFullRun } from '../../support/suites.ts'
import { certificateFiles } from '../../support/tls-servers.ts'
import { type Postgres, startPostgres } from './postgres.ts'

const TRANSPORT =
  "SELECT CASE WHEN ssl THEN 'tls' ELSE 'plain' END AS used FROM pg_stat_ssl WHERE pid = pg_backend_pid()"
const { signal } = new AbortController()
const connect = (url: string, caFile?: string) => connectPostgres({ url, caFile }, { timeoutMs: 60_000, signal })

/** `tls` or `plain`, or the code of the error. */
async function transportOf(url: string, caFile?: string): Promise<string> {
  try {
    const { client, close } = await connect(url, caFile)
    return (await client.query(TRANSPORT).finally(close)).rows[0].used
  } catch (error) {
    return (error as RollcallError).code
  }
}

function transportOfPsql(url: string): Promise<string> {
  const env = {
    PATH: `${postgresPrograms}:${process.env.PATH}`,
    HOME: '/nonexistent',
    PGSSLMODE: process.env.PGSSLMODE,
  }
  return new Promise((resolve) =>
    execFile('psql', ['-XAtc', TRANSPORT, url], { env }, (_, used) => resolve(used.trim())),
  )
}

suite('The TLS modes of a PostgreSQL URL', { skip: missingPrograms('postgres', 'openssl'), timeout: 600_000 }, () => {
  let [withoutTls, both, onlyTls, onlyPlain]: Postgres[] = []
  let directory: Awaited<ReturnType<typeof temporaryDirectory>>

  before(async () => {
    const { key, certificates } = certificateFiles()
    const identity = { key, certificate: certificates.good }
    directory = await temporaryDirectory()
    withoutTls = await startPostgres()
    both = await startPostgres(identity)
    onlyTls = await startPostgres(identity)
    onlyPlain = await startPostgres(identity)
    await onlyTls.allow('hostssl')
    await onlyPlain.allow('hostnossl')
  })
  after(() => Promise.all([withoutTls, both, onlyTls, onlyPlain, directory].map(async (each) => await each?.remove())))

  const onEach = (find: (url: string) => Promise<string>, query: string) =>
    Promise.all([withoutTls, both, onlyTls, onlyPlain].map(({ url }) => find(`${url}${query}`)))

  for (const [mode, wanted] of Object.entries({
    prefer: ['plain', 'tls', 'tls', 'plain'],
    allow: ['plain', 'plain', 'tls', 'plain'],
  })) {
    test(`${mode} chooses the transport that psql does, in the URL and in PGSSLMODE`, async (t) => {
      for (const find of [transportOf, transportOfPsql])
        assert.deepEqual(await onEach(find, `?sslmode=${mode}`), wanted)
      assert.deepEqual(await onEach(transportOf, `?uselibpqcompat=true&sslmode=${mode}`), wanted)
      setVariable(t, 'PGSSLMODE', mode)
      for (const find of [transportOf, transportOfPsql]) assert.deepEqual(await onEach(find, ''), wanted)
    })

    test(`${mode} reports a wrong password, not the transport that the server refuses`, async () => {
      for (const { url } of [withoutTls, both, onlyTls, onlyPlain]) {
        const wrong = `${url.replace(/app:[^@]+/, 'app:mistyped')}?sslmode=${mode}`
        await assert.rejects(connect(wrong), { code: 'postgres_refused', message: /\(28P01\)/ })
      }
    })

    test(`${mode} works for the store of a registry`, async () => {
      for (const server of [withoutTls, onlyTls]) {
        const options = { store: 'postgres', url: `${server.url}?sslmode=${mode}`, ttl: 60_000 } as RegistryOptions
        const context = { now: Date.now, log: createFakeLog(), fetch }
        const store = await openPostgresStore({ topology: 'web', options, context, timeoutMs: 60_000 })
        assert.deepEqual((await store.read(signal)).leases, [])
      }
    })
  }

  test('a parameter that does not choose a mode leaves it at prefer', async () => {
    assert.deepEqual(await onEach(transportOf, '?sslsni=1'), await onEach(transportOfPsql, '?sslsni=1'))
  })

  test('every other way to ask for TLS verifies the certificate and never falls back', async (t) => {
    const { otherCa } = certificateFiles()
    const refused = ['unreachable', 'tls_untrusted', 'tls_untrusted', 'tls_untrusted']
    const modes = ['require', 'verify-ca', 'verify-full', 'prefer&sslmode=require', `prefer&sslrootcert=${otherCa}`]
    const system = ['', 'sslmode=disable&', 'sslmode=prefer&', 'sslmode=require&uselibpqcompat=true&']
    const queries = [
      ...modes.map((mode) => `?sslmode=${mode}`),
      ...system.map((start) => `?${start}sslrootcert=system`),
      '?ssl=true',
      '?ssl=require',
    ]
    setVariable(t, 'PGSSLMODE', 'allow')
    for (const query of queries) assert.deepEqual(await onEach(transportOf, query), refused, query)
    assert.deepEqual(await onEach((url) => transportOf(url, otherCa), '?sslmode=prefer'), refused)
    process.env.PGSSLMODE = 'require'
    assert.deepEqual(await onEach(transportOf, ''), refused)
  })

  test('ssl=false, as Ecto writes it, turns TLS off', async () => {
    assert.equal(await transportOf(`${both.url}?ssl=false`), 'plain')
  })

  itInFullRun('sslrootcert=system trusts the CAs of the system and of Node.js, and checks the host', async () => {
    const { ca } = certificateFiles()
    const config = { topologies: { web: { sources: [{ postgres: { url: '${DATABASE_URL}' } }] } } }
    await writeFile(join(directory.path, 'rollcall.yaml'), JSON.stringify({ node: 'app@127.0.0.1', ...config }))
    const look = async (url: string, variable: string) => {
      const env = { DATABASE_URL: `${url}?sslrootcert=system`, [variable]: ca }
      return (await runCli(['look', '--for', '3s'], { cwd: directory.path, env })).stdout
    }
    const [system, node, other] = await Promise.all([
      look(onlyTls.url, 'SSL_CERT_FILE'),
      look(onlyTls.url, 'NODE_EXTRA_CA_CERTS'),
      look(onlyTls.url.replace('127.0.0.1', 'localhost'), 'SSL_CERT_FILE'),
    ])
    for (const connected of [system, node]) assert.match(connected, /nothing_heard/)
    assert.match(other, /tls_wrong_host/)
  })

  test('a client certificate and its key may share a file with a byte order mark and CRLF', async () => {
    const { key, certificates } = certificateFiles()
    const file = join(directory.path, 'client.pem')
    const pems = await Promise.all([certificates.good, key].map((each) => readFile(each, 'utf8')))
    await writeFile(file, `\ufeff${pems.join('').replaceAll('\n', '\r\n')}`)
    assert.equal(await transportOf(`${both.url}?sslmode=prefer&sslcert=${file}&sslkey=${file}`), 'tls')
  })

  test('a CA file may have several certificates, and one that cannot be used is named', async () => {
    const { ca, otherCa } = certificateFiles()
    const file = join(directory.path, 'ca file.pem')
    const url = `${both.url}?sslrootcert=${encodeURIComponent(file)}`
    await assert.rejects(connect(url), { code: 'tls_file', message: /Cannot read .*ca file\.pem \(ENOENT\)/ })
    const pems = await Promise.all([otherCa, ca].map((each) => readFile(each, 'utf8')))
    await writeFile(file, pems.join(''))
    assert.deepEqual([await transportOf(url), await transportOf(both.url, file)], ['tls', 'tls'])
    await writeFile(file, pems[1].slice(0, 200))
    await assert.rejects(connect(url), { code: 'tls_file', message: /ca file\.pem contains a damaged/ })
  })
})
