import assert from 'node:assert/strict'
import { after, describe, it } from 'node:test'
import { membersDocumentSchema, registeredDocumentSchema } from '../../core/protocol/documents.ts'
import { describeContract, type Host, refusal } from './contract.ts'
import { startHarness } from './harness.ts'
import { startUpstream } from '../support/upstream.ts'
import { serveRecipes } from '../support/http-recipes.ts'
import { until } from '../support/until.ts'

interface WorkerHost extends Host {
  logs(): string[]
  objects(): Promise<string[]>
  /** Sends a request to the other isolate. */
  elsewhere: Host['fetch']
}

// A second isolate that uses the same objects, as in another location of the edge.
const OTHER = {
  name: 'other',
  main: 'functions/worker.ts',
  compatibility_date: '2026-10-30',
  compatibility_flags: ['nodejs_compat'],
  durable_objects: { bindings: [{ name: 'REGISTRY', class_name: 'RegistryObject', script_name: 'rollcall' }] },
}

/**
 * Copies a response with its whole body. The harness returns a copy of the response from fetch. When the garbage collector removes the
 * original, fetch cancels both bodies, and a later read fails because the body was already used.
 */
async function whole(
  response: Pick<Response, 'status' | 'arrayBuffer'> & { headers: Iterable<[string, string]> },
): Promise<Response> {
  const body = await response.arrayBuffer()
  const { status, headers } = response
  return new Response(body.byteLength === 0 ? null : body, { status, headers: [...headers] })
}

/** The Worker as wrangler.toml deploys it, in a real workerd, with variables of its own. */
async function startWorker(vars: Record<string, string>, { isolates = 1 } = {}): Promise<WorkerHost> {
  const harness = startHarness(vars, isolates > 1 ? [{ config: { ...OTHER, vars } }] : [])
  await harness.listen()
  return {
    fetch: async (path, init) => await whole(await harness.fetch(path, init as never)),
    elsewhere: async (path, init) =>
      await whole(await harness.getWorker('other').fetch(`http://other.test${path}`, init as never)),
    close: () => harness.close(),
    objects: () => harness.getWorker().listDurableObjectIds('REGISTRY'),
    logs: () => harness.getLogs().map(({ message }) => message),
  }
}

/** Waits for a log line, which may arrive after the response. Returns the whole log. */
async function logged(worker: WorkerHost, pattern: RegExp): Promise<string> {
  const text = () => worker.logs().join('\n')
  await until(`${pattern} in the log`, () => pattern.test(text()), { hint: text })
  return text()
}

describeContract({
  name: 'Cloudflare Workers',
  registry: { store: 'durable-object' },
  waits: 'registry',
  start: (config) => startWorker({ ROLLCALL_CONFIG: JSON.stringify(config) }),
})

describe('the worker', () => {
  const hosts: Host[] = []

  async function start(...given: Parameters<typeof startWorker>): Promise<WorkerHost> {
    const host = await startWorker(...given)
    hosts.push(host)
    return host
  }

  after(async () => {
    for (const host of hosts) await host.close()
  })

  it('refuses every caller until its config has auth', async () => {
    const topologies = { web: { sources: [{ static: { nodes: ['a@h'] } }] } }
    const worker = await start({ ROLLCALL_CONFIG: JSON.stringify({ topologies }) })
    assert.deepEqual(await refusal(await worker.fetch('/v1/topologies/web/members')), [503, 'auth_not_configured'])
    assert.equal((await worker.fetch('/healthz')).status, 200)
    assert.deepEqual(await refusal(await worker.fetch('/readyz')), [404, 'not_found'])
  })

  it('says only in its log what is wrong with its config', async () => {
    const worker = await start({ ROLLCALL_CONFIG: '{"topologies":{},"token":"hunter2"}' })
    const response = await worker.fetch('/v1/topologies')
    assert.deepEqual(await refusal(response), [503, 'config'])
    const logs = await logged(worker, /ROLLCALL_CONFIG: .*unknown .*token/)
    assert.doesNotMatch(logs, /hunter2/)
  })

  it('keeps no leases in an isolate, because there are many and each may end at any time', async () => {
    const topologies = { web: { sources: [{ registry: {} }] } }
    const worker = await start({ ROLLCALL_CONFIG: JSON.stringify({ topologies, auth: 'none' }) })
    assert.deepEqual(await refusal(await worker.fetch('/v1/topologies/web/members')), [503, 'config'])
    await logged(worker, /has no store\. Add store: durable-object\./)
  })

  it('has the same registry in every isolate, and wakes a waiting caller when a node registers through another one', async () => {
    const topologies = { web: { sources: [{ registry: { store: 'durable-object' } }] } }
    const vars = { ROLLCALL_CONFIG: JSON.stringify({ topologies, auth: 'none' }) }
    const worker = await start(vars, { isolates: 2 })
    const path = '/v1/topologies/web/members'
    const [first, second] = await Promise.all([worker.fetch(path), worker.elsewhere(path)])
    const known = first.headers.get('etag') ?? ''
    assert.match(known, /^W\/"[0-9a-f]+"$/)
    assert.equal(second.headers.get('etag'), known)
    const headers = { 'if-none-match': known }
    const waiting = worker.fetch(`${path}?wait=25s`, { headers })
    // This request is sent after the first one. When its response arrives, the first one is waiting.
    assert.equal((await worker.elsewhere(`${path}?wait=50ms`, { headers })).status, 304)
    const put = await worker.elsewhere(`${path}/a@h`, { method: 'PUT', body: '{"id":"1"}' })
    const { revision } = registeredDocumentSchema.parse(await put.json())
    const woken = await waiting
    assert.deepEqual([woken.status, woken.headers.get('etag')], [200, `W/"${revision}"`])
    const documents = [woken, await worker.elsewhere(path)].map(async (reply) =>
      membersDocumentSchema.parse(await reply.json()),
    )
    const [atFirst, atOther] = await Promise.all(documents)
    assert.deepEqual(atFirst?.members, atOther?.members)
    assert.equal(atOther?.revision, revision)
    assert.equal((await worker.objects()).length, 1)
  })

  it('queries the sources once per interval for waiting callers, even if the first caller has gone', async (t) => {
    const upstream = await startUpstream()
    t.after(() => upstream.close())
    const dns = { query: 'mixed.test', server: upstream.server, types: ['A'], basename: 'app' }
    const sources = [{ registry: { store: 'durable-object' } }, { dns }]
    const topologies = { web: { interval: '500ms', sources } }
    const worker = await start({ ROLLCALL_CONFIG: JSON.stringify({ topologies, auth: 'none' }) })
    const path = '/v1/topologies/web/members'
    upstream.say('mixed.test', 'silence')
    const startedAt = performance.now()
    const gone = new AbortController()
    const refused = assert.rejects(worker.fetch(path, { signal: gone.signal }))
    await upstream.whenAsked('mixed.test', 1)
    const other = worker.fetch(path)
    gone.abort()
    await refused
    upstream.say('mixed.test', ['10.0.0.1'])
    let latest = await other
    assert.equal(latest.status, 200)
    // The registry has responded, so a caller waits only 1 s for DNS. With the revision from before that answer, nobody would wait.
    await until('the node from DNS', async () => {
      if ((await latest.text()).includes('app@10.0.0.1')) return true
      latest = await worker.fetch(path)
      return false
    })
    const headers = { 'if-none-match': latest.headers.get('etag') ?? '' }
    const waiting = Array.from({ length: 100 }, () => worker.fetch(`${path}?wait=25s`, { headers }))
    await upstream.whenAsked('mixed.test', 4)
    const intervals = (performance.now() - startedAt) / 500
    assert.ok(upstream.asked('mixed.test') <= 1 + intervals + 0.1, 'none of a hundred asks for itself')
    upstream.say('mixed.test', ['10.0.0.2'])
    for (const response of await Promise.all(waiting)) assert.equal(response.status, 200)
  })

  it('lists the nodes of each recipe in examples/json-apis.md', async (t) => {
    const { recipes, env } = await serveRecipes(t)
    const topologies = Object.fromEntries(recipes.map(({ name, source }) => [name, { sources: [source] }]))
    const worker = await start({ ...env, ROLLCALL_CONFIG: JSON.stringify({ topologies, auth: 'none' }) })
    for (const { name, nodes } of recipes) {
      const response = await worker.fetch(`/v1/topologies/${encodeURIComponent(name)}/members`)
      const { members, outcome } = membersDocumentSchema.parse(await response.json())
      const found = members.map(({ node, status, id }) => `${node} ${status} ${id}`)
      assert.deepEqual([name, outcome, found], [name, 'complete', nodes])
    }
  })

  it('reaches no object for callers without a known token', async () => {
    const topologies = { web: { sources: [{ registry: { store: 'durable-object' } }] } }
    const auth = [{ name: 'ours', sha256: 'ab'.repeat(32), topologies: ['web'], verbs: ['read', 'register'] }]
    const worker = await start({ ROLLCALL_CONFIG: JSON.stringify({ topologies, auth }) })
    const path = '/v1/topologies/web/members'
    for (const headers of [{}, { authorization: 'Bearer guess' }]) {
      assert.equal((await worker.fetch(path, { headers })).status, 401)
      assert.equal((await worker.fetch(`${path}/a@h`, { method: 'PUT', headers, body: '{"id":"1"}' })).status, 401)
      assert.equal((await worker.fetch(`${path}/a@h?id=1`, { method: 'DELETE', headers })).status, 401)
    }
    assert.deepEqual(await worker.objects(), [])
  })

  it('has one object for each topology with a registry, and none for an invented name', async () => {
    const registry = { store: 'durable-object' }
    const topologies = { one: { sources: [{ registry }] }, other: { sources: [{ registry }] } }
    const worker = await start({ ROLLCALL_CONFIG: JSON.stringify({ topologies, auth: 'none' }) })
    const put = { method: 'PUT', body: '{"id":"1"}' }
    assert.equal((await worker.fetch('/v1/topologies/o%6Ee/members/a@h', put)).status, 200)
    assert.deepEqual(await refusal(await worker.fetch('/v1/topologies/third/members/a@h', put)), [
      404,
      'unknown_topology',
    ])
    const namesIn = async (topology: string) => {
      const document = membersDocumentSchema.parse(
        await (await worker.fetch(`/v1/topologies/${topology}/members`)).json(),
      )
      return document.members.map(({ node }) => node)
    }
    assert.deepEqual([await namesIn('one'), await namesIn('other')], [['a@h'], []])
    assert.equal((await worker.objects()).length, 2)
  })
})
