import assert from 'node:assert/strict'
import type { RequestListener } from 'node:http'
import { describe, type TestContext, test } from 'node:test'
import { type Answer, encode, type Packet, RECURSION_AVAILABLE } from 'dns-packet'
import { queryOverHttps } from '../../../sources/dns/over-https.ts'
import type { SourceContext } from '../../../sources/source.ts'
import { contextOf } from '../../support/observations.ts'
import { responds, serveLoopback } from '../../support/loopback.ts'

const QUESTION = { name: 'web.test', type: 'A' } as const

async function serve(t: TestContext, reply: RequestListener): Promise<string> {
  return `${(await serveLoopback(t, reply)).url}/dns-query`
}

function query(server: string, rest: Partial<SourceContext> = {}) {
  return queryOverHttps(server, QUESTION, contextOf('dns', rest))
}

/** Answers with a DNS message. */
function responding(packet: Packet, headers: Record<string, string> = {}): RequestListener {
  const message = encode({ type: 'response', id: 0, flags: RECURSION_AVAILABLE, questions: [QUESTION], ...packet })
  return responds(message, 200, { 'content-type': 'application/dns-message', ...headers })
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
  assert.deepEqual((await query(server)).hosts, [])
  size++
  await assert.rejects(query(server), { code: 'dns_malformed' })
})

describe('a server over HTTPS whose address has credentials and a query', () => {
  const secretly = (server: string) => `${server.replace('://', '://app:sesam%20%C3%B6ffne%dich@')}?token=sesam`

  test('gets both', async (t) => {
    const requests: (string | undefined)[] = []
    const server = await serve(t, (request, response) => {
      requests.push(request.url, request.headers.authorization)
      responding({ answers: [web(5)] })(request, response)
    })
    assert.deepEqual((await query(secretly(server))).hosts, ['10.0.0.1'])
    const credentials = Buffer.from('app:sesam öffne%dich').toString('base64')
    assert.deepEqual(requests, ['/dns-query?token=sesam', `Basic ${credentials}`])
  })

  const answers: [string, RequestListener][] = [
    ['status 403', responds('', 403)],
    ['a page', responds('', 200, { 'content-type': 'text/html' })],
    ['no DNS message', responding({ type: 'query' })],
    ['SERVFAIL', responding({ flags: 2 })],
    ['a closed connection', (_request, response) => void response.destroy()],
  ]
  for (const [reply, handle] of answers) {
    test(`is in the error without them after ${reply}`, async (t) => {
      const server = await serve(t, handle)
      await assert.rejects(query(secretly(server)), ({ message }: Error) => {
        assert.ok(message.includes(server), message)
        assert.doesNotMatch(message, /sesam|app:/)
        return true
      })
    })
  }

  test('is in the reason of an empty response without them', async (t) => {
    const server = await serve(t, responding({ flags: 3 }))
    const { emptyReasons } = await query(secretly(server))
    assert.deepEqual(emptyReasons, [{ code: 'dns_nxdomain', reason: `NXDOMAIN for A web.test from ${server}` }])
  })

  test('is in the error without them after a timeout', async () => {
    const ended = { fetch: () => Promise.reject(new Error('ended')), signal: AbortSignal.abort() }
    await assert.rejects(query(secretly('https://dns.test/'), ended), {
      message: /^(?!.*(sesam|app:))Timed out .* https:\/\/dns\.test\/ .*A web\.test/,
    })
  })

  test('is in the error without them if `fetch` says which address it could not reach', async () => {
    const failing: typeof fetch = async (input) => {
      throw new TypeError(`error sending request for url (${new Request(input).url}): client error (Connect)`)
    }
    for (const server of [secretly('https://dns.test'), 'https://dns.test?token=sesam']) {
      await assert.rejects(query(server, { fetch: failing }), {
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
    const server = await serve(t, responds('', status))
    await assert.rejects(query(server), {
      code: 'dns_http',
      message: new RegExp(`${server} .*HTTP ${status}.*${part}`),
    })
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
      const { holdsMs } = await query(server)
      assert.equal(holdsMs, 1_000 * seconds)
    })
  }
})

test('an error that quotes the URL does not show its query, even if the path has a $&', async () => {
  const failing = async (url: unknown) => Promise.reject(new Error(`error sending request for ${String(url)}`))
  const asked = query('https://dns.test/$&?key=secret', { fetch: failing })
  await assert.rejects(
    asked,
    ({ message }: Error) => message.includes('request for https') && !message.includes('secret'),
  )
})
