import assert from 'node:assert/strict'
import { createServer } from 'node:net'
import { after, before, suite, test, type TestContext } from 'node:test'
import { Client } from 'pg'
import { createAgent } from '../../../agent/agent.ts'
import { parseConfig } from '../../../core/config/config.ts'
import type { Observation } from '../../../core/model/member.ts'
import { serve } from '../../../functions/node.ts'
import { createPostgresSource } from '../../../sources/postgres/source.ts'
import { requireFinding } from '../../support/broken-setup.ts'
import { temporaryDirectory } from '../../support/cli-process.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { parseOptions, sourceContract } from '../../contract/source-contract.ts'
import { certificateFiles, withoutTls } from '../../support/tls-servers.ts'
import { freePort } from '../../support/free-ports.ts'
import { type Postgres, startPgbouncer, startPostgres } from './postgres.ts'
import { missingPrograms } from '../../support/programs.ts'
import { soon, until } from '../../support/until.ts'

const skip = missingPrograms('postgres')
let server: Postgres
let channels = 0
const newChannel = () => `c${channels++}`

before(async () => {
  if (!skip) server = await startPostgres()
})
after(() => server?.remove())

/** A node with libcluster_postgres 0.2.0: it listens to the quoted name of the channel, and sends to the unquoted one. */
async function joinLikeLibcluster(t: TestContext, url: string, channel: string) {
  const client = new Client({ connectionString: url })
  client.on('error', () => undefined)
  const heard = new Set<string>()
  client.on('notification', ({ payload = '' }) => void heard.add(payload))
  await client.connect()
  t.after(() => client.end())
  await client.query(`LISTEN "${channel}"`)
  return { heard, send: async (payload: string) => void (await client.query(`NOTIFY ${channel}, '${payload}'`)) }
}

/** Notifies the channel again and again, as nodes do, until the test ends. */
async function notifying(t: TestContext, payloads: readonly string[]) {
  const channel = newChannel()
  const { send } = await joinLikeLibcluster(t, server.url, channel)
  const ended = new AbortController()
  t.after(() => ended.abort())
  const repeat = async () => {
    while (!ended.signal.aborted) for (const payload of payloads) await send(payload)
  }
  repeat().catch(() => undefined)
  return {
    options: { url: server.url, channel, heartbeat: '100ms' },
    // The source does not list itself.
    context: { self: 'listener@10.0.0.9' },
    nodes: ['app@10.0.0.1', 'app@10.0.0.2'],
  }
}

const good = ['app@10.0.0.1', 'app@10.0.0.2', 'app@10.0.0.1']
/** Whenever a source begins to listen, it hears the flaw before it has heard both nodes. */
const flawedBy = (flaw: string) => good.slice(0, 2).flatMap((node) => [flaw, node])

suite('postgres', { skip }, () => {
  sourceContract({
    name: 'postgres',
    kind: 'postgres',
    load: () => createPostgresSource(),
    methods: ['watch'],
    listens: true,
    good: { url: 'postgres://app:secret@a:5432,b/shop?sslmode=require', channel: 'shop', heartbeat: '1s', caFile: 'c' },
    bad: { url: 'https://db', channel: 'a-b', heartbeat: '0s', caFile: '' },
    lists: (t) => notifying(t, good),
    invalidEntries: {
      'a text that is not a name': (t) => notifying(t, flawedBy('hello')),
      'a text of 7,999 bytes': (t) => notifying(t, flawedBy('a'.repeat(7_999))),
      'a node without a name': (t) => notifying(t, flawedBy('nonode@nohost')),
    },
    failing: {
      'a password that is wrong': () => ({
        options: { url: server.url.replace(/app:[^@]+/, 'app:wrong') },
        code: 'postgres_refused',
      }),
      'a port without a server': async () => ({
        options: { url: `postgres://app@127.0.0.1:${await freePort()}/app` },
        code: 'unreachable',
      }),
      'a server without TLS': () => ({ options: { url: `${server.url}?sslmode=require` }, code: 'unreachable' }),
      'a file that is not a CA': () => ({ options: { url: server.url, caFile: '/dev/null' }, code: 'ca_unreadable' }),
    },
    hangs: async (t) => {
      const { promise: asked, resolve } = Promise.withResolvers<void>()
      const mute = createServer((socket) => {
        socket.on('error', () => undefined)
        socket.once('data', () => resolve())
        t.after(() => socket.destroy())
      }).listen(0, '127.0.0.1')
      t.after(() => mute.close())
      await soon('the server to listen', new Promise((listening) => mute.once('listening', listening)))
      const address = mute.address()
      const port = typeof address === 'object' ? address?.port : 0
      return { options: { url: `postgres://app:secret@127.0.0.1:${port}/app` }, asked }
    },
  })
})

/** Watches a source until the test ends. */
function watch(
  t: TestContext,
  self: string,
  { listenOnly = false, ...options }: Record<string, unknown> & { listenOnly?: boolean },
) {
  const ended = new AbortController()
  t.after(() => ended.abort())
  const log = createFakeLog()
  const { signal } = ended
  const context = { source: 'postgres', self, listenOnly, signal, now: Date.now, log, fetch }
  const source = createPostgresSource()
  const parsed = parseOptions('postgres', { heartbeat: '200ms', ...options }) as never
  const given: Observation[] = []
  const follow = async () => {
    for await (const observation of source.watch?.(parsed, context) ?? []) given.push(observation)
  }
  void follow()
  return {
    log,
    leave: async () => await source.leave?.(parsed, context),
    /** The next matching observation. Earlier calls have consumed the ones before it. */
    async until(isWanted: (observation: Observation) => boolean): Promise<Observation> {
      let found: Observation | undefined
      const search = () => (found = given.splice(0).find(isWanted)) !== undefined
      await until('an observation', search, { timeoutMs: 60_000, hint: () => log.lines.join('\n') })
      assert.notEqual(found?.outcome, 'complete')
      return found ?? assert.fail()
    },
  }
}

const lists =
  (...nodes: string[]) =>
  ({ members = [] }: Observation) =>
    nodes.every((node) => members.some((member) => member.node === node))
const fails = (code: string) => (observation: Observation) =>
  observation.outcome === 'failed' && observation.error.code === code

suite('The postgres source beside a real PostgreSQL', { skip, timeout: 600_000 }, () => {
  for (const channel of ['cluster', 'Shop_1']) {
    test(`finds nodes of rollcall and of libcluster_postgres on the channel ${channel}, which find it`, async (t) => {
      const other = await joinLikeLibcluster(t, server.url, channel)
      const [a, b] = [
        watch(t, 'a@10.0.0.1', { url: server.url, channel }),
        watch(t, 'b@10.0.0.2', { url: server.url, channel }),
      ]
      await a.until(lists('b@10.0.0.2'))
      await other.send('iex@10.0.0.3')
      await Promise.all([a.until(lists('b@10.0.0.2', 'iex@10.0.0.3')), b.until(lists('a@10.0.0.1', 'iex@10.0.0.3'))])
      await until(
        'libcluster_postgres to hear both',
        () => other.heard.has('a@10.0.0.1') && other.heard.has('b@10.0.0.2'),
      )
      assert.deepEqual([...a.log.lines, ...b.log.lines], [])
    })
  }

  test('connects with a generated password as it is, and shows no part of it when it is refused', async (t) => {
    const password = `p@s/s?w#o%r:d&"=\\ zebra`
    const url = server.url.replace(/app:[^@]+/, () => `odd:${password}`)
    const before = watch(t, 'a@h', { url })
    await before.until(({ outcome, ...rest }) => {
      assert.doesNotMatch(JSON.stringify(rest), /zebra/)
      return outcome === 'failed' && JSON.stringify(rest).includes('authentication failed')
    })
    await server.query(`CREATE ROLE odd LOGIN PASSWORD '${password}'`)
    await watch(t, 'b@h', { url }).until(({ outcome }) => outcome !== 'failed')
  })

  test('does not announce a node that only listens, or that has left', async (t) => {
    const channel = newChannel()
    const { heard, send } = await joinLikeLibcluster(t, server.url, channel)
    const listener = watch(t, 'listener@h', { url: server.url, channel, listenOnly: true })
    const leaver = watch(t, 'leaver@h', { url: server.url, channel })
    await listener.until(lists('leaver@h'))
    await leaver.leave()
    const stays = watch(t, 'stays@h', { url: server.url, channel })
    await Promise.all([listener, leaver].map((each) => each.until(lists('stays@h'))))
    // The leaver's last heartbeat is committed by now. Notifications arrive in order, so it arrives before this one.
    await send('marker@h')
    await until('the marker', () => heard.has('marker@h'))
    heard.clear()
    for (let count = 0; count < 4; count++) await stays.until(() => true)
    await until('a heartbeat', () => heard.has('stays@h'))
    assert.deepEqual([...heard], ['stays@h'])
  })

  test('counts what is not a node, logs it once, and lists it nowhere', async (t) => {
    const channel = newChannel()
    const source = watch(t, 'a@h', { url: server.url, channel })
    await source.until(() => true)
    await server.query(`SELECT pg_notify($1, 'x' || n) FROM generate_series(1, 500) AS n`, [channel])
    const { members, ...observation } = await source.until(
      (each) => each.outcome === 'partial' && each.reason.includes('; 500 other notifications were ignored'),
    )
    assert.deepEqual([members, observation.outcome, source.log.lines.length], [[], 'partial', 1])
  })

  test('trusts the CA in caFile, and no other', { skip: withoutTls }, async (t) => {
    const { ca, otherCa, key, certificates } = certificateFiles()
    const secured = await startPostgres({ key, certificate: certificates.good })
    t.after(() => secured.remove())
    for (const [options, isWanted] of [
      [{ url: secured.url, caFile: ca }, lists()],
      [{ url: `${secured.url}?sslmode=disable`, caFile: otherCa }, fails('tls_untrusted')],
      [{ url: `${secured.url}?sslmode=require` }, fails('tls_untrusted')],
      [{ url: `${secured.url}?sslmode=no-verify` }, lists()],
      [{ url: secured.url.replace('127.0.0.1', 'localhost'), caFile: ca }, fails('tls_wrong_host')],
    ] as const) {
      await watch(t, 'a@h', options).until(isWanted)
    }
    const used = await secured.query(
      `SELECT DISTINCT ssl FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE application_name = 'rollcall'`,
    )
    assert.deepEqual(used, [{ ssl: true }])
  })

  test('uses TLS where the server has it, and says if that is missing', { skip: withoutTls }, async (t) => {
    const { key, certificates } = certificateFiles()
    const secured = await startPostgres({ key, certificate: certificates.good })
    t.after(() => secured.remove())
    const sslOf = async (at: Postgres) => {
      await watch(t, 'a@h', { url: at.url }).until(lists())
      return await at.query(
        `SELECT DISTINCT ssl FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE application_name = 'rollcall'`,
      )
    }
    assert.deepEqual(await sslOf(secured), [{ ssl: true }])
    await secured.allow('hostnossl')
    const ended = await secured.query(
      `SELECT pid, pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'rollcall'`,
    )
    const remaining = () =>
      secured.query('SELECT 1 FROM pg_stat_activity WHERE pid = ANY($1)', [ended.map(({ pid }) => pid)])
    await until('the connection with TLS to end', async () => (await remaining()).length === 0)
    assert.deepEqual(await sslOf(secured), [{ ssl: false }])
    await secured.allow('hostssl')
    const plain = watch(t, 'a@h', { url: `${secured.url}?sslmode=disable` })
    const failure = await plain.until(fails('postgres_refused'))
    assert.match(
      failure.outcome === 'failed' ? failure.error.message : '',
      /no pg_hba\.conf entry .*, no encryption \(28000\).*sslmode=require or caFile/,
    )
  })

  test('fails behind a pooler in transaction mode, and works behind one in session mode', {
    skip: missingPrograms('pgbouncer'),
  }, async (t) => {
    for (const mode of ['transaction', 'session'] as const) {
      const pooler = await startPgbouncer(server, mode)
      t.after(() => pooler.kill())
      const options = { url: pooler.url, channel: mode }
      const [a, b] = [watch(t, 'a@h', options), watch(t, 'b@h', options)]
      if (mode === 'session') {
        await Promise.all([a.until(lists('b@h')), b.until(lists('a@h'))])
        continue
      }
      await Promise.all([a, b].map((each) => each.until(fails('postgres_pooler'))))
      const directory = await temporaryDirectory()
      t.after(() => directory.remove())
      const distribution = { exec: { connect: ['true'], disconnect: ['true'], list: ['true'] } }
      const sources = [{ postgres: { url: '${DATABASE_URL}' } }]
      await requireFinding('a pooler in transaction mode is before the database', directory.path, {
        config: { node: 'app@127.0.0.1', distribution, topologies: { web: { sources } } },
        env: { DATABASE_URL: pooler.url },
        finding: 'sources × postgres_pooler',
        facts: [new URL(pooler.url).host, 'pool_mode=session'],
      })
    }
  })

  test('lists the nodes in a function on Node, which does not announce itself', async (t) => {
    const channel = newChannel()
    const { heard } = await joinLikeLibcluster(t, server.url, channel)
    const raw = {
      auth: 'local',
      topologies: {
        web: { interval: '100ms', sources: [{ postgres: { url: server.url, channel, heartbeat: '100ms' } }] },
      },
    }
    const config = parseConfig(raw, { file: 'test', env: {} })
    const { url, close } = await serve({ config, port: 0, log: createFakeLog() })
    t.after(close)
    watch(t, 'a@h', { url: server.url, channel })
    watch(t, 'b@h', { url: server.url, channel })
    const members = async () => await (await fetch(`${url}/v1/topologies/web/members`)).text()
    await until('both to be listed', async () => /"a@h".*"b@h"/.test(await members()))
    await until('both to be heard', () => heard.has('a@h') && heard.has('b@h'))
    assert.deepEqual([...heard].sort(), ['a@h', 'b@h'])
    await close()
    const ours = `SELECT 1 FROM pg_stat_activity WHERE query LIKE 'SELECT 1%' AND application_name = 'rollcall'`
    await until('the function to disconnect', async () => (await server.query(ours)).length === 0)
  })

  test('keeps a cluster connected while the server is dead, and while a standby takes over', async (t) => {
    const first = await startPostgres()
    t.after(() => first.remove())
    const second = await first.follow()
    t.after(() => second.remove())
    const url = first.url.replace(`:${first.port}/`, `:${first.port},127.0.0.1:${second.port}/`)
    const port = await freePort()
    const [links, lost] = [new Set<string>(), [] as string[]]
    async function start(node: string) {
      const raw = {
        node,
        distribution: { beam: { mode: 'member', cookie: 'postgres', epmd: { port } } },
        topologies: {
          web: {
            interval: '100ms',
            sources: [{ postgres: { url, heartbeat: '100ms' } }],
            policy: { disconnect: 'absent', grace: '500ms', confirm: '1s' },
          },
        },
      }
      const agent = createAgent(parseConfig(raw, { file: 'test', env: {} }), { log: createFakeLog() })
      t.after(() => agent.stop())
      agent.on('nodeup', ({ node: found = '' }) => void links.add(`${node} ${found}`))
      agent.on('nodedown', ({ node: gone = '' }) => void lost.push(`${node}: ${gone}`))
      await agent.start()
      return agent
    }
    const nodes = ['a@127.0.0.61', 'b@127.0.0.62', 'c@127.0.0.63']
    const agents = await Promise.all(nodes.slice(0, 2).map(start))
    const source = () => agents.map((agent) => agent.plan()?.topologies['web']?.sources['postgres'])
    await until('both to be connected', () => links.size === 2)

    await first.kill()
    await until('both to notice', () => source().every((each) => each?.outcome === 'failed'))
    await first.start()
    await until('both to hear again', () => source().every((each) => each?.outcome === 'partial'))

    await first.kill()
    await until('both to notice', () => source().every((each) => each?.outcome === 'failed'))
    const failedAt = Date.now()
    // Three times as long as an absent node is kept in so small a cluster.
    await until('more failures', () => source().every((each) => (each?.at ?? 0) > failedAt + 3_000))
    await second.query('SELECT pg_promote()')
    agents.push(await start(nodes[2] ?? ''))
    await until('the new node to find both through the other server', () => links.size === 6)
    assert.deepEqual(lost, [])
  })
})
