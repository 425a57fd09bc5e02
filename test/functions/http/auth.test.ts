import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import type { AuthEntry } from '../../../core/config/config.ts'
import { RollcallError } from '../../../core/common/error.ts'
import { parseFunctionConfig } from '../../../core/config/function-config.ts'
import { buildApp } from '../../../functions/api/app.ts'
import { authorize, createAuthenticate } from '../../../functions/http/auth.ts'
import { description, pageRoutes, readiness } from '../../../functions/hosts/host-routes.ts'
import { metrics } from '../../../functions/api/metrics.ts'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { complete, createMemoryLog, createScripted, topologiesOf } from '../../support/scripted.ts'

const TOKEN = 'zB3fQ1nV0y8aVxJ5tqH6mYw2rKcE7uPdLsGiOhNbXk4'

// The empty token is the first one.
const GUESSABLE =
  ' test token secret password changeme admin rollcall example demo default cookie agent agents user guest root dev 1234 12345 123456 ' +
  '12345678 123456789 qwerty letmein hello foo abc abc123 change-me test123 password123'

function entry(parts: Partial<AuthEntry> = {}): AuthEntry {
  const sha256 = createHash('sha256').update(TOKEN).digest('hex')
  return { name: 'ci', sha256, topologies: '*', verbs: ['read', 'plan'], nodes: '*', ...parts }
}

function codeOf(call: () => unknown): string | undefined {
  try {
    call()
  } catch (error) {
    assert.ok(error instanceof RollcallError)
    return error.code
  }
  return undefined
}

describe('authentication', () => {
  it('finds the same entry on a runtime without node:crypto', async (t) => {
    const { mock } = t.mock.method(process, 'getBuiltinModule', () => undefined)
    const authenticate = createAuthenticate([entry()])
    mock.restore()
    assert.equal((await authenticate(`Bearer ${TOKEN}`)).name, 'ci')
  })

  it('finds the entry of a token by its hash, wherever it is in the list', async () => {
    const others = [entry({ name: 'x', sha256: '0'.repeat(64) }), entry({ name: 'y', sha256: 'f'.repeat(64) })]
    for (const list of [
      [entry(), ...others],
      [...others, entry()],
    ]) {
      assert.equal((await createAuthenticate(list)(`Bearer ${TOKEN}`)).name, 'ci')
    }
    assert.equal(
      (await createAuthenticate([entry()])(`bearer  ${TOKEN}`)).name,
      'ci',
      'RFC 9110: the scheme has no case',
    )
  })

  it('refuses every other header', async () => {
    const authenticate = createAuthenticate([entry()])
    const headers = [
      undefined,
      '',
      'Bearer',
      'Bearer ',
      TOKEN,
      `Basic ${TOKEN}`,
      `Bearer ${TOKEN.slice(0, -1)}`,
      `Bearer ${TOKEN}x`,
      `Bearer ${TOKEN} ${TOKEN}`,
      `Bearer ${TOKEN}\u00e9`,
      `Bearer ${entry().sha256}`,
      `Bearer ${'x'.repeat(100_000)}`,
    ]
    for (const header of headers) {
      await assert.rejects(async () => await authenticate(header), { code: 'unauthenticated' }, String(header))
    }
  })

  it('admits no caller with an empty list, and every caller with none', async () => {
    await assert.rejects(async () => await createAuthenticate([])(`Bearer ${TOKEN}`), { code: 'unauthenticated' })
    assert.equal((await createAuthenticate('none')(undefined)).name, 'anyone')
  })
})

describe('authorization', () => {
  it('allows only what the scope, the topology and the node pattern all allow', () => {
    const caller = entry({ topologies: ['web'], verbs: ['plan'], nodes: 'app@10.0.*' })
    const table: [Parameters<typeof authorize>[1], string | undefined][] = [
      [{ verb: 'plan', topology: 'web', node: 'app@10.0.0.1' }, undefined],
      [{ verb: 'plan', topology: 'web' }, undefined],
      [{ verb: 'read', topology: 'web' }, 'verb_forbidden'],
      [{ verb: 'register', topology: 'web' }, 'verb_forbidden'],
      [{ verb: 'plan', topology: 'db' }, 'topology_forbidden'],
      [{ verb: 'plan', topology: 'web', node: 'app@10.1.0.1' }, 'node_forbidden'],
    ]
    for (const [wish, code] of table)
      assert.equal(
        codeOf(() => authorize(caller, wish)),
        code,
        JSON.stringify(wish),
      )
  })
})

describe('the hash of a token in a config', () => {
  const parse = (...hashes: string[]) =>
    parseFunctionConfig(
      { topologies: { web: { sources: [] } }, auth: hashes.map((sha256) => ({ name: 'ci', sha256 })) },
      { file: 'ROLLCALL_CONFIG', env: {} },
    )

  it('is refused if the token is easy to guess', () => {
    for (const word of GUESSABLE.split(' ')) {
      const sha256 = createHash('sha256').update(word).digest('hex')
      assert.throws(() => parse(sha256), /sha256: .*rollcall token/, word)
    }
  })

  it('may have capitals, as some tools print them', () => {
    const hash = createHash('sha256').update(TOKEN).digest('hex')
    assert.deepEqual(parse(hash.toUpperCase()), parse(hash))
  })

  it('is accepted if the token is random', () => {
    const tokens = Array.from({ length: 10_000 }, (_, count) => `random ${count}`)
    parse(...tokens.map((token) => createHash('sha256').update(token).digest('hex')))
  })
})

describe('a token with only the register scope', () => {
  const MEMBERS = '/v1/topologies/web/members'

  function createCaller(verbs: AuthEntry['verbs']) {
    const app = buildApp({
      topologies: topologiesOf({ web: { sources: [{ static: { nodes: [] } }, { registry: { store: 'memory' } }] } }),
      auth: [entry({ verbs, nodes: 'job@*' })],
      loaders: { static: async () => createScripted(complete('other@10.0.0.7')).source },
      stores: { memory: openMemoryStore },
      routes: { ...pageRoutes, '/openapi.json': description, '/readyz': readiness, '/metrics': metrics },
      log: createMemoryLog(),
    })
    return (method: string, path: string, headers: object, body?: object) =>
      app.request(path, {
        method,
        headers: { authorization: `Bearer ${TOKEN}`, ...headers },
        body: JSON.stringify(body),
      })
  }

  it('learns nothing about other nodes, whatever headers it sends', async () => {
    const call = createCaller(['register'])
    const variants = [
      {},
      { prefer: 'return=representation' },
      { prefer: 'wait=5, return="representation"; x=y', accept: 'text/plain' },
      { prefer: 'return=representation', 'rollcall-token': TOKEN, 'x-http-method-override': 'GET' },
    ]
    for (const [index, headers] of variants.entries()) {
      const own = `${MEMBERS}/job@10.0.0.${index + 1}`
      const writes = [await call('PUT', own, headers, { id: 'a' }), await call('DELETE', `${own}?id=a`, headers)]
      assert.deepEqual(
        writes.map(({ status }) => status),
        [200, 200],
      )
      const paths = ['/', '/readyz', '/metrics', '/v1/topologies', MEMBERS, `${MEMBERS}/other@10.0.0.7`]
      const reads = await Promise.all(paths.map(async (path) => await call('GET', path, headers)))
      const plan = await call('POST', '/v1/topologies/web/plan', headers, { self: 'job@10.0.0.9', connected: [] })
      for (const response of [...writes, ...reads, plan]) {
        assert.equal(response.headers.get('preference-applied'), null)
        assert.doesNotMatch(await response.text(), /other@/)
      }
    }
  })

  it('gets the members with its registration once it may read them too', async () => {
    const call = createCaller(['register', 'read'])
    const response = await call('PUT', `${MEMBERS}/job@10.0.0.1`, { prefer: 'return=representation' }, { id: 'a' })
    assert.match(await response.text(), /other@10\.0\.0\.7/)
  })
})
