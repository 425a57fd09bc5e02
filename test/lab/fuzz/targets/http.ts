import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { parseFunctionConfig } from '../../../../core/config/function-config.ts'
import { buildApp } from '../../../../functions/api/app.ts'
import { portableSources } from '../../../../sources/portable.ts'
import { stores } from '../../../../functions/stores/index.ts'
import type { Target } from '../target.ts'

const log = { debug() {}, info() {}, warn() {}, error() {} }
const token = 'a'.repeat(43)
const agents = { authorization: `Bearer ${token}` }
const raw = {
  topologies: {
    web: { sources: [{ static: { nodes: ['app@10.0.0.1', 'app@10.0.0.2'] } }] },
    shop: { sources: [{ registry: { store: 'memory' } }] },
  },
  auth: [
    { name: 'agents', sha256: createHash('sha256').update(token).digest('hex'), verbs: ['read', 'plan', 'register'] },
  ],
}
const plan = { method: 'POST', path: '/v1/topologies/web/plan', headers: agents }
const member = '/v1/topologies/shop/members/app@10.0.0.1'
const lease = { id: 'x', ttlMs: 30_000, status: 'up', address: { host: 'h', port: 1 }, meta: { zone: 'a' } }
const missing = [{ node: 'app@10.0.0.2', code: 'cookie_rejected', unexpected: true }]
const disconnects = [{ reason: 'net_tick_timeout', count: 1, node: 'app@10.0.0.2' }]
const report = {
  version: '1',
  connected: 0,
  expected: 1,
  missing,
  firstPeer: 'app@10.0.0.3',
  partial: false,
  disconnects,
}

/** A request as a JSON value. Its body is text unless it is given as a value. */
interface Asked {
  readonly method?: unknown
  readonly path?: unknown
  readonly headers?: unknown
  readonly body?: unknown
}

/**
 * Calls of the HTTP interface: every response has a documented status, is JSON or lines of text, and has an id. None is a 500, and the next call accepts the
 * state of a plan.
 */
export function httpTarget(): Target {
  const { topologies, auth } = parseFunctionConfig(raw, { file: 'fuzz', env: {} })
  let time = 1_700_000_000_000
  let planned = 0
  const failures: unknown[] = []
  const noting = { ...log, error: (fields: object) => failures.push(fields) }
  const app = buildApp({ topologies, auth, loaders: portableSources, stores, log: noting, now: () => time })

  async function ask({
    method,
    path,
    headers,
    body,
  }: Asked): Promise<{ status: number; document: unknown } | undefined> {
    const request = requestOf({ method, path, headers, body })
    if (request === undefined) return undefined
    const response = await app.request(request)
    const text = await response.text()
    assert.ok(response.headers.get('x-request-id'))
    assert.notEqual(response.status, 500, `${text} ${JSON.stringify(failures.at(-1))}`)
    if ([204, 304].includes(response.status) || request.method === 'HEAD')
      return { status: response.status, document: undefined }
    const isText = response.headers.get('content-type')?.startsWith('text/plain')
    const document: unknown = isText ? readLines(text) : JSON.parse(text)
    if (response.status !== 200) assert.match(String(Object(document).code), /^[a-z_]+$/)
    return { status: response.status, document }
  }

  return {
    seeds: [
      { ...plan, body: { self: 'app@10.0.0.1', connected: ['app@10.0.0.2'] } },
      { ...plan, body: '{"self":"app@10.0.0.1","connected":[' },
      {
        ...plan,
        headers: { ...agents, accept: 'text/plain' },
        body: { self: 'app@10.0.0.1', connected: [], ended: [{ node: 'app@10.0.0.2', ok: false, code: 'x' }] },
      },
      { ...plan, body: { self: 'app@10.0.0.1', connected: [], state: stateWith('app@10.0.0.2') } },
      { method: 'GET', path: '/v1/topologies', headers: agents },
      { method: 'GET', path: '/v1/topologies/web/members?wait=25s', headers: { ...agents, 'if-none-match': '*' } },
      { method: 'GET', path: '/v1/topologies/shop/members', headers: {} },
      { method: 'GET', path: '/healthz', headers: { 'x-request-id': 'a b' } },
      { method: 'PUT', path: member, headers: { ...agents, prefer: 'return=representation' }, body: lease },
      { method: 'PUT', path: member, headers: agents, body: { ...lease, status: 'leaving' } },
      { method: 'PUT', path: member, headers: agents, body: { ...lease, report } },
      {
        ...plan,
        headers: { ...agents, prefer: 'return=minimal' },
        body: { self: 'app@10.0.0.1', connected: [], report },
      },
      { method: 'GET', path: '/v1/topologies/web/health', headers: agents },
      { method: 'GET', path: '/v1/topologies/shop/health', headers: agents },
      { method: 'DELETE', path: `${member}?id=x`, headers: agents },
    ].map((asked) => JSON.stringify(asked)),
    words: [
      member,
      'content-length',
      'authorization',
      'if-none-match',
      'PATCH',
      'HEAD',
      '%ff',
      '%',
      'fd00::1',
      'n@[fd00::1]',
      '/../',
      '?id=',
    ],
    isJson: true,
    inputs: 8_000,

    async run(input) {
      time += 1_000
      failures.length = 0
      const asked = read(input)
      const response = asked && (await ask(asked))
      const state: unknown = Object(response?.document).state
      if (asked === undefined || response?.status !== 200 || state === undefined) return
      planned++
      const again = await ask({ ...asked, body: { ...Object(asked.body), state } })
      assert.equal(again?.status, 200, JSON.stringify(again))
    },

    checkReach() {
      assert.ok(planned > 0)
    },
  }
}

/** Reads a response as text: the state of a plan, or the code of an error. */
function readLines(text: string): unknown {
  assert.ok(text.endsWith('\n'))
  const lines = text.slice(0, -1).split('\n')
  const [code] = (lines[0] ?? '').split(' ')
  const state = lines.find((line) => line.startsWith('state '))
  return state === undefined ? { code } : { code, state: JSON.parse(state.slice('state '.length)) as unknown }
}

function stateWith(node: string): object {
  const source = {
    listed: [node],
    missing: {},
    details: {},
    leavingClocks: {},
    returnedClocks: {},
    at: 1,
    outcome: 'complete',
  }
  const web = { clock: 5, formed: true, sources: { static: source }, removed: [], removalClocks: [], reported: [] }
  return { version: 1, self: 'app@10.0.0.1', at: 1, topologies: { web }, peers: { [node]: { attempt: 1, retryAt: 5 } } }
}

function read(input: Uint8Array): Asked | undefined {
  try {
    return Object(JSON.parse(Buffer.from(input).toString())) as Asked
  } catch {
    return undefined
  }
}

/** Undefined for a request that no client could send. */
function requestOf({ method, path, headers, body }: Asked): Request | undefined {
  const sent = body === undefined ? undefined : typeof body === 'string' ? body : JSON.stringify(body)
  try {
    const url = new URL(String(path), 'http://127.0.0.1')
    const init = { method: String(method), headers: Object(headers) as Record<string, string> }
    return new Request(url, sent === undefined ? init : { ...init, body: sent })
  } catch {
    return undefined
  }
}
