import assert from 'node:assert/strict'
import type { RequestListener } from 'node:http'
import { describe, it, type TestContext } from 'node:test'
import { parseConfig } from '../../core/config/config.ts'
import type { Observation } from '../../core/model/member.ts'
import { createHttpSource } from '../../sources/http.ts'
import { observe } from '../../sources/source.ts'
import { flooding, nowhere, serveLoopback } from '../support/loopback.ts'
import { badBodies, parseOptions, servedFixtures, sourceContract } from '../contract/source-contract.ts'
import { recipeNames, serveRecipes } from '../support/http-recipes.ts'
import { contextOf, errorOf } from '../support/observations.ts'

const SELF = 'app@10.0.0.1'
const A = { ip: '10.0.0.1', state: 'on' }
const B = { ip: '10.0.0.2', state: 'on' }

/** Answers with JSON. A function makes it from the query, and may set headers. */
function responds(
  body: object | string | ((query: URLSearchParams, ...given: Parameters<RequestListener>) => unknown),
  status = 200,
): RequestListener {
  return (request, response) => {
    const { searchParams } = new URL(request.url ?? '', 'http://test')
    const made: unknown = typeof body === 'function' ? body(searchParams, request, response) : body
    response.statusCode = status
    response.end(typeof made === 'string' ? made : JSON.stringify(made))
  }
}

const fixture = servedFixtures((url) => ({ url, host: '{ip}' }))

sourceContract({
  name: 'http',
  kind: 'http',
  load: () => createHttpSource(),
  http: { key: 'url', options: { host: '{ip}', timeout: '3m' } },
  self: SELF,
  good: { url: 'https://api.test/servers/', host: '{net.0.ip}', query: { page: 1 }, up: { on: true, at: ['a', 'b'] } },
  bad: {
    url: 'ftp://api.test',
    host: 'ip',
    query: 'a=b',
    headers: { Authorization: 'two\nlines' },
    up: { state: null },
    next: 'page',
    timeout: 'soon',
  },
  lists: fixture(responds([A, B, B]), { nodes: [SELF, 'app@10.0.0.2'] }),
  empty: fixture(responds([])),
  invalidEntries: {
    'an entry without a host': fixture(responds([A, { state: 'on' }]), { nodes: [SELF] }),
    'an entry whose host is none': fixture(responds([A, { ip: 'a b' }]), { nodes: [SELF] }),
    'an entry of another type': fixture(responds([A, 5]), { nodes: [SELF] }),
    'an entry with two hosts': fixture(responds([A, { ip: '10.0.0.2,10.0.0.3' }]), { nodes: [SELF] }),
  },
  failing: {
    'a 401': fixture(responds({ message: 'no token' }, 401), { code: 'http_401' }),
    'a redirect': fixture(responds('', 302), { code: 'http_302' }),
    'an object in place of the list': fixture(responds({ items: [A] }), { code: 'bad_answer' }),
    'a port with no listener': async () => ({
      options: { url: await nowhere(), host: '{ip}' },
      code: 'unreachable',
    }),
    ...badBodies((body) => fixture(responds(body), { code: 'bad_answer' })),
  },
  hangs: fixture(() => undefined),
  floods: fixture(flooding('['), { code: 'bad_answer' }),
})

async function open(t: TestContext, handle: RequestListener, options: object = {}, now = () => 1_000) {
  const { url } = await serveLoopback(t, handle)
  const context = contextOf('http', { self: SELF, now })
  const source = createHttpSource()
  const parsed = parseOptions('http', { url, ...('node' in options ? {} : { host: '{ip}' }), ...options })
  return async () => await observe(source, parsed as never, context)
}

async function look(t: TestContext, handle: RequestListener, options: object = {}): Promise<Observation> {
  return await (await open(t, handle, options))()
}

const nodesOf = ({ members = [] }: Observation) => members.map(({ node, status }) => `${node} ${status}`)
const messageOf = (observation: Observation) =>
  observation.outcome === 'failed' ? `${observation.error.code} ${observation.error.message}` : observation.reason

describe('the recipes of examples/json-apis.md', () => {
  it('list the nodes in the responses that each vendor documents', async (t) => {
    const { recipes, env } = await serveRecipes(t)
    assert.deepEqual(
      recipes.map(({ name }) => name),
      recipeNames,
    )
    for (const { name, source, nodes } of recipes) {
      const { web } = parseConfig({ topologies: { web: { sources: [source] } } }, { file: name, env }).topologies
      const context = contextOf(name, { now: Date.now })
      const observation = await observe(createHttpSource(), web?.sources[0]?.options as never, context)
      assert.equal(observation.outcome, 'complete', `${name}: ${messageOf(observation)}`)
      const found = observation.members?.map(({ node, status, id }) => `${node} ${status} ${id}`)
      assert.deepEqual(found, nodes, name)
    }
  })
})

describe('the http source', () => {
  it('takes a key in quotes for the list, as its name has dots', async (t) => {
    const observation = await look(t, responds({ 'v1.nodes': [A] }), { items: '"v1.nodes"' })
    assert.deepEqual(nodesOf(observation), ['app@10.0.0.1 up'])
  })

  it('takes whole node names, and needs no basename for them', async (t) => {
    const reply = responds({ all: [{ name: 'web', ip: 'FD00:0::1/64' }] })
    const observation = await look(t, reply, { items: 'all', node: '{name}@{ip}' })
    assert.deepEqual(nodesOf(observation), ['web@fd00::1 up'])
  })

  it('names the servers without a host, and the field that is missing', async (t) => {
    const servers = [A, { name: 'web-2', id: 7, net: {} }, { id: 8, ip: null }]
    const observation = await look(t, responds(servers), { host: '{ip}' })
    assert.deepEqual([observation.outcome, nodesOf(observation)], ['partial', ['app@10.0.0.1 up']])
    for (const fact of [/\bip\b/, /"web-2"/, /\b8\b/, /host or node/]) assert.match(messageOf(observation) ?? '', fact)
  })

  it('fails if there are entries but none is a node, since the options may be wrong', async (t) => {
    assert.match(
      messageOf(await look(t, responds([A, B]), { up: { state: 'running' } })) ?? '',
      /^bad_answer .*a map with ip, state.*\bup\b/,
    )
    const none = await look(t, responds({ all: [A] }), { items: 'all[state=off]' })
    assert.match(messageOf(none) ?? '', /^bad_answer (?=.*all\[state=off\])(?=.*a map with all).*items/)
  })

  it('takes null under `items` as an empty list, as servers in Go write it', async (t) => {
    const { outcome, members } = await look(t, responds({ all: null }), { items: 'all' })
    assert.deepEqual([outcome, members], ['complete', []])
  })

  it('takes no IPv6 network for a host', async (t) => {
    const found = await look(t, responds([{ ip: '2001:db8:1::/64' }, { ip: 'fd00::1/64' }, { ip: 'fd00::/128' }]))
    assert.deepEqual(nodesOf(found), ['app@fd00:: up', 'app@fd00::1 up'])
    assert.match(messageOf(found) ?? '', /"app@2001:db8:1::\/64".*host or node/)
  })

  it('leaves out an entry that is leaving and has no host any more', async (t) => {
    const observation = await look(t, responds([A, { state: 'off' }]), {
      up: { state: 'on' },
      leaving: { state: 'off' },
    })
    assert.deepEqual([observation.outcome, nodesOf(observation)], ['complete', ['app@10.0.0.1 up']])
  })

  it('does not find a next page in a field that every object inherits', async (t) => {
    const observation = await look(t, responds({ all: [A] }), { items: 'all', next: { from: 'constructor' } })
    assert.equal(observation.outcome, 'complete')
  })

  it('keeps the pages before one that fails, and says why', async (t) => {
    let asked = 0
    const reply = responds((_query: unknown, _request: unknown, response: { statusCode: number }) => {
      if (++asked === 1) return { all: [A], next: '?page=2' }
      return { error: 'slow down', status: response.statusCode }
    })
    const observation = await look(t, reply, { items: 'all', next: { from: 'next' } })
    assert.deepEqual([observation.outcome, nodesOf(observation)], ['partial', ['app@10.0.0.1 up']])
    assert.match(messageOf(observation) ?? '', /a map with error, status.*items/)
  })

  it('fails if a later page asks for a wait, so that the API gets it', async (t) => {
    const reply: RequestListener = (request, response) => {
      if (request.url?.includes('page=2')) response.writeHead(429, { 'Retry-After': '600' }).end()
      else response.end(JSON.stringify({ all: [A], next: '?page=2' }))
    }
    const observation = await look(t, reply, { items: 'all', next: { from: 'next' } })
    assert.equal(errorOf(observation).retryAfterMs, 600_000)
  })

  it('ends at a page that it has read, and after 100 pages', async (t) => {
    const same = await look(t, responds({ all: [A], next: 'x' }), {
      items: 'all',
      next: { from: 'next', query: 'cursor' },
    })
    assert.deepEqual([same.outcome, nodesOf(same)], ['partial', ['app@10.0.0.1 up']])
    assert.match(messageOf(same) ?? '', /already read.*Check next/)
    let asked = 0
    const endless = responds(() => ({ all: [A], next: ++asked }))
    const observation = await look(t, endless, { items: 'all', next: { from: 'next', query: 'page' } })
    assert.deepEqual([observation.outcome, asked], ['partial', 100])
    assert.match(messageOf(observation) ?? '', / 100 entries.*query/)
  })

  it('gives all pages together the time of one lookup', async (t) => {
    let now = 0
    const reply: RequestListener = (request, response) => {
      // The second page never comes.
      if (request.url !== '/') return
      now = 3_600_000
      response.end(JSON.stringify({ all: [A], next: 2 }))
    }
    const options = { items: 'all', next: { from: 'next', query: 'page' }, timeout: '1h' }
    const observation = await (await open(t, reply, options, () => now))()
    assert.deepEqual([observation.outcome, nodesOf(observation)], ['partial', ['app@10.0.0.1 up']])
    assert.match(messageOf(observation) ?? '', /Timed out after 1 ms/)
  })

  it('fails if the place of the next page is neither text nor a number', async (t) => {
    const next = { from: 'next', query: 'page' }
    const observation = await look(t, responds({ all: [A], next: { toString: '' } }), { items: 'all', next })
    assert.match(messageOf(observation) ?? '', /^bad_answer next is a map with toString.*Check next/)
  })

  it('lists an address with a port', async (t) => {
    const observation = await look(t, responds([A, { ip: '10.0.0.2:4000' }]))
    assert.deepEqual(
      [observation.outcome, nodesOf(observation)],
      ['complete', ['app@10.0.0.1 up', 'app@10.0.0.2:4000 up']],
    )
  })

  it('reads at most 50,000 entries', async (t) => {
    const many = Array.from({ length: 50_001 }, (_, index) => ({ ip: `h${index}` }))
    const observation = await look(t, responds(many))
    assert.deepEqual([observation.outcome, observation.members?.length], ['partial', 50_000])
    assert.match(messageOf(observation) ?? '', / 50001 entries.*query/)
  })

  it('sends nothing to another host, wherever a link to the next page leads', async (t) => {
    let strayed = 0
    const other = await serveLoopback(t, () => void strayed++)
    const reply = responds(
      (query: URLSearchParams, _request: unknown, response: { setHeader(...given: string[]): void }) => {
        if (query.has('page')) return [B]
        response.setHeader('Link', `<${other.url}/x?page=2>; rel="next"`)
        return [A]
      },
    )
    assert.deepEqual(nodesOf(await look(t, reply)), ['app@10.0.0.1 up', 'app@10.0.0.2 up'])
    assert.equal(strayed, 0)
  })

  it('removes no node because of a response that looks like a first page', async (t) => {
    const pageOf = (length: number) =>
      Array.from({ length }, (_, index) => ({ ip: `10.0.${index >> 8}.${(index & 255) + 1}` }))
    for (const size of [20, 50, 100, 200, 500]) assert.equal((await look(t, responds(pageOf(size)))).outcome, 'partial')
    const page = pageOf(25)
    const doubted = await look(t, responds(page))
    assert.deepEqual([doubted.outcome, doubted.members?.length], ['partial', 25])
    assert.match(messageOf(doubted) ?? '', /25 entries.*Check next, or set it to none/)
    assert.equal((await look(t, responds(page), { next: 'none' })).outcome, 'complete')
    assert.equal((await look(t, responds(page.slice(1)))).outcome, 'complete')
    assert.equal((await look(t, responds(page.slice(1)), { query: { limit: 24 } })).outcome, 'partial')
  })

  it('does not take a wildcard in a parameter for a page size', async (t) => {
    for (const fields of ['*', '1*'])
      assert.equal((await look(t, responds([A]), { query: { fields } })).outcome, 'complete')
  })

  it('keeps an access token until a minute before it expires, and requests another one after a refusal', async (t) => {
    const tokens = await serveLoopback(
      t,
      responds(() => ({ token: `t${++given}`, expires_in: '300' })),
    )
    let [given, now, accepted] = [0, 0, 't1']
    const reply: RequestListener = (request, response) => {
      const isAccepted = request.headers.authorization === `Bearer ${accepted}`
      response.writeHead(isAccepted ? 200 : 401).end(JSON.stringify([A]))
    }
    const ask = await open(t, reply, { token: { url: tokens.url, from: 'token' } }, () => now)
    const outcomes = async () => [(await ask()).outcome, given]
    assert.deepEqual(await outcomes(), ['complete', 1])
    now = 239_000
    assert.deepEqual(await outcomes(), ['complete', 1])
    now = 240_000
    accepted = 't2'
    assert.deepEqual(await outcomes(), ['complete', 2])
    accepted = 't3'
    assert.deepEqual(await outcomes(), ['failed', 2])
    assert.deepEqual(await outcomes(), ['complete', 3])
  })

  it('shows no part of a request in a message, even if the server sends it back', async (t) => {
    const echo: RequestListener = (request, response) => {
      response.writeHead(400).end(`bad request: ${request.url} ${JSON.stringify(request.headers)}`)
    }
    const headers = { 'X-Api-Key': 'canary-1234' }
    const observation = await look(t, echo, { headers, query: { key: 'canary+/5678' } })
    assert.match(messageOf(observation) ?? '', /^http_400 .*bad request: /)
    assert.doesNotMatch(messageOf(observation) ?? '', /canary/)
    const secret = { Authorization: 'canary\ncanary' }
    assert.throws(
      () => parseOptions('http', { url: 'http://test', host: '{ip}', headers: secret }),
      ({ message }: Error) => /headers\.Authorization: .*line/.test(message) && !message.includes('canary'),
    )
  })
})
