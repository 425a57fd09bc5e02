import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { after, before, suite, test, type TestContext } from 'node:test'
import { Client } from 'pg'
import { parseFunctionConfig } from '../../../core/config/function-config.ts'
import { claim, type Lease, type LeaseChange } from '../../../core/registry/lease.ts'
import type { RegistryOptions } from '../../../core/sources/registry.ts'
import { openPostgresStore } from '../../../functions/stores/postgres.ts'
import type { Decide, StoreOptions } from '../../../functions/stores/store.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { startServe } from '../../support/serve-process.ts'
import { type Postgres, startPgbouncer, startPostgres } from './postgres.ts'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'

const TTL_MS = 600_000

function optionsFor(url: string, topology: string, timeoutMs = 60_000): StoreOptions {
  const topologies = { [topology]: { sources: [{ registry: { store: 'postgres', url, ttl: `${TTL_MS}ms` } }] } }
  const config = parseFunctionConfig({ topologies }, { file: 'test', env: {} }).topologies[topology]
  const options = config?.sources[0]?.options as RegistryOptions
  return { topology, options, context: { now: Date.now, log: createFakeLog(), fetch }, timeoutMs }
}

const claiming =
  (node: string): Decide =>
  (current, clock): LeaseChange =>
    claim({ node, id: '1' }, current, { clock, now: Date.now(), ttlMs: TTL_MS })

/** Starts a server that does this with each connection. Gives its port. */
async function listen(t: TestContext, accept: (socket: Socket) => void): Promise<number> {
  const server: Server = createServer(accept).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}

suite('The leases in a real PostgreSQL', { skip: missingPrograms('postgres'), timeout: 900_000 }, () => {
  let server: Postgres

  before(async () => {
    server = await startPostgres()
  })
  after(() => server?.remove())

  const open = (topology: string, url = server.url, timeoutMs?: number) =>
    openPostgresStore(optionsFor(url, topology, timeoutMs))

  /** Starts a function in a process of its own. */
  async function serve(t: TestContext, database = server.url) {
    const sources = [{ registry: { store: 'postgres', url: '${DATABASE_URL}', ttl: '10m' } }]
    const config = { auth: 'local', topologies: { web: { interval: '100ms', sources } }, log: { level: 'error' } }
    const running = await startServe(t, config, { env: { DATABASE_URL: database } })
    return { ...running, members: `${running.url}/v1/topologies/web/members` }
  }

  test('stay after their registration was confirmed, if the server or a function is killed in the middle of writes', async (t) => {
    const [one, other] = await Promise.all([serve(t), serve(t)])
    const confirmed = new Set<string>()
    const over = new AbortController()
    let sent = 0
    async function register(members: string): Promise<void> {
      while (!over.signal.aborted) {
        const node = `n${sent++}@h`
        try {
          const { status } = await fetch(`${members}/${node}`, { method: 'PUT', body: '{"id":"1"}' })
          if (status === 200) confirmed.add(node)
        } catch {
          // The function was killed. Nothing was confirmed.
          if (one.child.signalCode !== null) return
        }
      }
    }
    const callers = [one, other].flatMap(({ members }) => Array.from({ length: 8 }, () => register(members)))
    const more = async () => {
      const before = confirmed.size
      await until('more registrations', () => confirmed.size > before + 50)
    }
    for (let count = 0; count < 3; count++) {
      await more()
      await server.kill()
      await server.start()
    }
    await more()
    one.child.kill('SIGKILL')
    await one.ended
    await more()
    over.abort()
    await Promise.all(callers)
    const third = await serve(t)
    const { members } = (await (await fetch(third.members)).json()) as { members: { node: string }[] }
    const listed = new Set(members.map(({ node }) => node))
    assert.deepEqual(
      [...confirmed].filter((node) => !listed.has(node)),
      [],
    )
  })

  test('of 10,000 nodes that register at once need a dozen transactions', async () => {
    const store = await open('burst')
    const nodes = Array.from({ length: 10_000 }, (_, index) => `n${index}@h`)
    await Promise.all(nodes.map((node) => store.change(node, claiming(node))))
    const counted = `SELECT count(*)::int AS leases, count(DISTINCT xmin::text)::int AS transactions
      FROM rollcall_leases WHERE topology = 'burst' AND node <> '#clock'`
    assert.deepEqual(await server.query(counted), [{ leases: 10_000, transactions: 10 }])
    assert.equal((await store.read(new AbortController().signal)).leases.length, 10_000)
  })

  test('can be written although another instance stands still in the middle of its transaction', async (t) => {
    const program = `
      const { openPostgresStore } = await import('./functions/stores/postgres.ts')
      const options = { store: 'postgres', url: process.env.DATABASE_URL, ttl: ${TTL_MS} }
      const store = await openPostgresStore({ topology: 'frozen', options, context: { now: Date.now, log: console, fetch }, timeoutMs: 10_000 })
      await store.change('a@h', () => process.kill(process.pid, 'SIGSTOP'))`
    const cwd = new URL('../../..', import.meta.url)
    const env = { ...process.env, DATABASE_URL: server.url }
    const frozen = spawn(process.execPath, ['--input-type=module', '--eval', program], {
      cwd,
      env,
      stdio: ['ignore', 'ignore', 'inherit'],
    })
    const ended = once(frozen, 'exit')
    t.after(async () => {
      frozen.kill('SIGKILL')
      await ended
    })
    const locked = `SELECT 1 FROM pg_locks WHERE locktype = 'advisory' AND granted`
    await until('the other instance to have the lock', async () => (await server.query(locked)).length > 0)
    const store = await open('frozen')
    await store.change('b@h', claiming('b@h'))
    const { leases } = await store.read(new AbortController().signal)
    assert.deepEqual(
      leases.map(({ member }) => member.node),
      ['b@h'],
    )
  })

  test('are stored once if the connection is lost before the response to COMMIT', async (t) => {
    let commits = 0
    const port = await listen(t, (socket) => {
      const upstream = connect(server.port, '127.0.0.1')
      let isCommitting = false
      socket.on('data', (sent) => {
        isCommitting = sent.toString('latin1') === 'Q\0\0\0\vCOMMIT\0'
        upstream.write(sent)
      })
      upstream.on('data', (reply) => {
        if (isCommitting && commits++ === 0) socket.destroy()
        else socket.write(reply)
      })
      socket.on('close', () => upstream.destroy())
    })
    const store = await open('unknown', server.url.replace(`:${server.port}/`, `:${port}/`))
    const found: (Lease | undefined)[] = []
    const { write } = await store.change('a@h', (current, clock) => {
      found.push(current)
      return claiming('a@h')(current, clock)
    })
    const { leases } = await store.read(new AbortController().signal)
    assert.deepEqual([commits, found, write], [2, [undefined, ...leases], undefined])
  })

  test('can be written although the first server of the address is silent', async (t) => {
    const silent = await listen(t, (socket) => t.after(() => socket.destroy()))
    const url = server.url.replace('@', `@127.0.0.1:${silent},`)
    const store = await open('silent', url, 10_000)
    assert.equal((await store.change('a@h', claiming('a@h'))).ttlMs, TTL_MS)
  })

  test('can be behind a pooler in transaction mode', { skip: missingPrograms('pgbouncer') }, async (t) => {
    const pooler = await startPgbouncer(server, 'transaction')
    t.after(() => pooler.kill())
    const [one, other] = [await open('pooled', pooler.url), await open('pooled', pooler.url)]
    const nodes = Array.from({ length: 20 }, (_, index) => `n${index}@h`)
    await Promise.all(nodes.map((node, index) => (index % 2 === 0 ? one : other).change(node, claiming(node))))
    assert.equal((await one.read(new AbortController().signal)).leases.length, 20)
  })

  test('cannot be behind a pooler in statement mode, and the error says so', {
    skip: missingPrograms('pgbouncer'),
  }, async (t) => {
    const pooler = await startPgbouncer(server, 'statement')
    t.after(() => pooler.kill())
    const store = await open('statement', pooler.url, 10_000)
    const error = await store.change('a@h', claiming('a@h')).catch((thrown) => thrown)
    assert.equal(error.code, 'store_unavailable')
    assert.match(error.cause.message, /not allowed in statement pooling mode/)
  })

  test('cannot be written to a read-only database, as the health and the log say', async (t) => {
    await server.query('CREATE DATABASE over_quota')
    const url = server.url.replace(/postgres$/, 'over_quota')
    const store = await open('web', url)
    await store.change('a@h', claiming('a@h'))
    await server.query('ALTER DATABASE over_quota SET default_transaction_read_only = on')
    const { members, child } = await serve(t, url)
    let log = ''
    child.stderr.on('data', (chunk) => (log += chunk))
    const response = await fetch(`${members}/b@h`, { method: 'PUT', body: '{"id":"1"}' })
    assert.equal((await response.json()).code, 'store_unavailable')
    await until('the error in the log', () => /"err":.*\n/.test(log))
    assert.match(log, /in a read-only transaction \(25006\)/)
    const { message } = await (await fetch(members.replace(/members$/, 'health'))).json()
    assert.match(message, /^No node can register .*PostgreSQL \(postgres_\w+\)/)
  })

  test('are read although the first connections fail', async (t) => {
    let connections = 0
    const port = await listen(t, (socket) => {
      if (++connections <= 3) {
        socket.destroy()
        return
      }
      const upstream = connect(server.port, '127.0.0.1')
      socket.pipe(upstream).pipe(socket)
      t.after(() => socket.destroy())
      t.after(() => upstream.destroy())
    })
    const store = await open('flaky', server.url.replace(`:${server.port}/`, `:${port}/`))
    assert.deepEqual((await store.read(new AbortController().signal)).leases, [])
  })

  test('report a locked table as a timeout, not as a lost connection', async (t) => {
    const store = await open('locked')
    const timeout = new AbortController()
    await store.read(timeout.signal)
    const admin = new Client(server.url)
    await admin.connect()
    t.after(() => admin.end())
    await admin.query('BEGIN; LOCK rollcall_leases')
    const reading = store.read(timeout.signal)
    const blocked = 'SELECT 1 FROM pg_locks WHERE NOT granted'
    await until('the read to wait', async () => (await server.query(blocked)).length > 0)
    timeout.abort(new DOMException('', 'TimeoutError'))
    await assert.rejects(reading, { code: 'timeout', message: /pg_locks/ })
  })

  test("are in a table without the database's default grants, and an existing table keeps its own", async (t) => {
    await server.query('CREATE DATABASE granting')
    const url = server.url.replace(/\/postgres$/, '/granting')
    const admin = new Client(url)
    await admin.connect()
    t.after(() => admin.end())
    await admin.query(`CREATE ROLE anon; CREATE ROLE "Odd ""name"";";
      ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC;
      ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO anon, "Odd ""name"";" WITH GRANT OPTION`)
    const granted = async () => {
      const text = `SELECT has_table_privilege(role, 'rollcall_leases', 'SELECT, INSERT, UPDATE, DELETE, TRUNCATE')
        FROM unnest($1::text[]) AS role`
      return (await admin.query({ text, values: [['anon', 'Odd "name";']], rowMode: 'array' })).rows.flat()
    }

    const stores = await Promise.all(['a', 'b', 'c', 'd'].map((topology) => open(topology, url)))
    await Promise.all(stores.map((store) => store.change('a@h', claiming('a@h'))))
    assert.deepEqual(await granted(), [false, false])

    await admin.query('GRANT SELECT ON rollcall_leases TO anon')
    await (await open('e', url)).change('a@h', claiming('a@h'))
    assert.deepEqual(await granted(), [true, false])
    // With row-level security, this role would read an empty registry.
    await admin.query('SET ROLE anon')
    assert.equal((await admin.query(`SELECT 1 FROM rollcall_leases WHERE node = 'a@h'`)).rowCount, 5)
  })

  test('need a table, and a user who may not create it learns what to do', async () => {
    await server.query(`CREATE ROLE guest LOGIN PASSWORD 'guest'`)
    await server.query('CREATE DATABASE empty')
    const url = server.url.replace(/app:[^@]+/, 'guest:guest').replace(/\/postgres$/, '/empty')
    const store = await open('web', url)
    const refused = { code: 'postgres_refused', message: /create .*docs\/\S*function\.md/i }
    await assert.rejects(store.read(new AbortController().signal), refused)
    await assert.rejects(store.change('a@h', claiming('a@h')), { code: 'store_unavailable' })
    const admin = new Client(server.url.replace(/\/postgres$/, '/empty'))
    await admin.connect()
    const guide = await readFile(new URL('../../../docs/guides/function.md', import.meta.url), 'utf8')
    await admin.query(/```sql\n(.*?)```/s.exec(guide)?.[1] ?? '')
    await admin.query('GRANT SELECT, INSERT, UPDATE, DELETE ON rollcall_leases TO guest')
    await admin.end()
    await store.change('a@h', claiming('a@h'))
    const connections = `SELECT 1 FROM pg_stat_activity WHERE usename = 'guest'`
    await until('one connection to be left', async () => (await server.query(connections)).length === 1)
  })
})
