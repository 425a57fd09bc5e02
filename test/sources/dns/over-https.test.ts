import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, type TestContext, test } from 'node:test'
import { type Answer, encode, type Packet, RECURSION_AVAILABLE } from 'dns-packet'
import { queryOverHttps } from '../../../sources/dns/over-https.ts'

const QUESTION = { name: 'web.test', type: 'A' } as const

async function serve(t: TestContext, reply: RequestListener): Promise<string> {
  const server = createServer(reply).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => {
    server.close()
    server.closeAllConnections()
  })
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/dns-query`
}

/** Answers with a DNS message. */
function responding(packet: Packet, headers: Record<string, string> = {}): RequestListener {
  const message = encode({ type: 'response', id: 0, flags: RECURSION_AVAILABLE, questions: [QUESTION], ...packet })
  return (_request, response) =>
    void response.writeHead(200, { 'content-type': 'application/dns-message', ...headers }).end(message)
}

const web = (ttl: number): Answer => ({ ...QUESTION, ttl, data: '10.0.0.1' })

test('a response over HTTPS has at most 65,535 bytes, as over TCP', async (t) => {
  let size = 65_535
  const server = await serve(t, (request, response) => {
    const padding = (bytes: number): Packet => ({
      additionals: [{ type: 'NULL', name: '.', data: Buffer.alloc(bytes) }],
    })
    const unpadded = encode({ type: 'response', questions: [QUESTION], ...padding(0) }).length
    responding(padding(size - unpadded))(request, response)
  })
  const { signal } = new AbortController()
  assert.deepEqual((await queryOverHttps(server, QUESTION, { fetch, now: Date.now, signal })).hosts, [])
  size++
  await assert.rejects(queryOverHttps(server, QUESTION, { fetch, now: Date.now, signal }), { code: 'dns_malformed' })
})

describe('a server over HTTPS whose address has credentials and a query', () => {
  const secretly = (server: string) => `${server.replace('://', '://app:sesam%20%C3%B6ffne%dich@')}?token=sesam`
  const { signal } = new AbortController()

  test('gets both', async (t) => {
    const requests: (string | undefined)[] = []
    const server = await serve(t, (request, response) => {
      requests.push(request.url, request.headers.authorization)
      responding({ answers: [web(5)] })(request, response)
    })
    assert.deepEqual((await queryOverHttps(secretly(server), QUESTION, { fetch, now: Date.now, signal })).hosts, [
      '10.0.0.1',
    ])
    const credentials = Buffer.from('app:sesam öffne%dich').toString('base64')
    assert.deepEqual(requests, ['/dns-query?token=sesam', `Basic ${credentials}`])
  })

  const answers: [string, RequestListener][] = [
    ['status 403', (_request, response) => void response.writeHead(403).end()],
    ['a page', (_request, response) => void response.writeHead(200, { 'content-type': 'text/html' }).end()],
    ['no DNS message', responding({ type: 'query' })],
    ['SERVFAIL', responding({ flags: 2 })],
    ['a closed connection', (_request, response) => void response.destroy()],
  ]
  for (const [reply, handle] of answers) {
    test(`is in the error without them after ${reply}`, async (t) => {
      const server = await serve(t, handle)
      await assert.rejects(
        queryOverHttps(secretly(server), QUESTION, { fetch, now: Date.now, signal }),
        ({ message }: Error) => {
          assert.ok(message.includes(server), message)
          assert.doesNotMatch(message, /sesam|app:/)
          return true
        },
      )
    })
  }

  test('is in the reason of an empty response without them', async (t) => {
    const server = await serve(t, responding({ flags: 3 }))
    const { emptyReasons } = await queryOverHttps(secretly(server), QUESTION, { fetch, now: Date.now, signal })
    assert.deepEqual(emptyReasons, [{ code: 'dns_nxdomain', reason: `NXDOMAIN for A web.test from ${server}` }])
  })

  test('is in the error without them after a timeout', async () => {
    const ended = { fetch: () => Promise.reject(new Error('ended')), now: Date.now, signal: AbortSignal.abort() }
    await assert.rejects(queryOverHttps(secretly('https://dns.test/'), QUESTION, ended), {
      message: /^(?!.*(sesam|app:))Timed out .* https:\/\/dns\.test\/ .*A web\.test/,
    })
  })

  test('is in the error without them if `fetch` says which address it could not reach', async () => {
    const failing: typeof fetch = async (input) => {
      throw new TypeError(`error sending request for url (${new Request(input).url}): client error (Connect)`)
    }
    for (const server of [secretly('https://dns.test'), 'https://dns.test?token=sesam']) {
      await assert.rejects(queryOverHttps(server, QUESTION, { fetch: failing, now: Date.now, signal }), {
        message: /^(?!.*(sesam|app:)).* https:\/\/dns\.test .*request for url \(https:\/\/dns\.test\): client error/,
      })
    }
  })
})

test('the error for an HTTP status says what to check', async (t) => {
  for (const [status, part] of [
    [401, 'token or password'],
    [403, 'token or password'],
    [404, 'path'],
  ] as const) {
    const server = await serve(t, (_request, response) => void response.writeHead(status).end())
    await assert.rejects(
      queryOverHttps(server, QUESTION, { fetch, now: Date.now, signal: new AbortController().signal }),
      {
        code: 'dns_http',
        message: new RegExp(`${server} .*HTTP ${status}.*${part}`),
      },
    )
  }
})

describe('a response over HTTPS', () => {
  const cases: [string, number, Record<string, string>, number][] = [
    ['from a cache holds for as long as the cache keeps it', 5, { age: '20', 'cache-control': 's-maxage=300' }, 300],
    ['from a cache holds for its TTL, if that is longer', 300, { age: '1', 'cache-control': 'max-age=5' }, 300],
    ['from a cache holds for its TTL, if the cache says nothing else', 5, { age: '1' }, 5],
    ['holds for its TTL, if it comes from no cache', 5, { 'cache-control': 'max-age=300' }, 5],
  ]
  for (const [behaviour, ttl, headers, seconds] of cases) {
    test(behaviour, async (t) => {
      const server = await serve(t, responding({ answers: [web(ttl)] }, headers))
      const { signal } = new AbortController()
      const { holdsMs } = await queryOverHttps(server, QUESTION, { fetch, now: Date.now, signal })
      assert.equal(holdsMs, 1_000 * seconds)
    })
  }
})

test('an error that quotes the URL does not show its query, even if the path has a $&', async () => {
  const { signal } = new AbortController()
  const failing = async (url: unknown) => Promise.reject(new Error(`error sending request for ${String(url)}`))
  const asked = queryOverHttps('https://dns.test/$&?key=secret', QUESTION, { fetch: failing, now: Date.now, signal })
  await assert.rejects(
    asked,
    ({ message }: Error) => message.includes('request for https') && !message.includes('secret'),
  )
})
