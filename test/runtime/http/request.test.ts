import assert from 'node:assert/strict'
import type { RequestListener } from 'node:http'
import { describe, it, type TestContext } from 'node:test'
import { gzipSync } from 'node:zlib'
import { type HttpRequest, jsonOf, refusal, send } from '../../../runtime/http/request.ts'
import { flooding, nowhere, serveLoopback } from '../../support/loopback.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const KB = 1024

function context({ signal = new AbortController().signal } = {}) {
  return { source: 'web', signal, now: () => 1_000, log: createFakeLog(), fetch }
}

async function ask(t: TestContext, handle: RequestListener, rest: Partial<HttpRequest> = {}) {
  const { url } = await serveLoopback(t, handle)
  return await send({ target: `${url}/list`, timeoutMs: 5_000, maxBytes: 64 * KB, ...rest }, context())
}

describe('a GET of a source', () => {
  it('accepts JSON, sends its headers, and gives the whole response of any status', async (t) => {
    const reply = await ask(
      t,
      (request, response) => {
        response
          .writeHead(503, { 'X-Index': '7' })
          .end(`${request.headers.accept} ${request.headers['x-wanted'] as string}`)
      },
      { headers: { 'X-Wanted': 'all' } },
    )
    assert.equal(reply.status, 503)
    assert.equal(reply.text, 'application/json all')
    assert.equal(reply.headers.get('x-index'), '7')
    assert.deepEqual([reply.sentAt, reply.receivedAt], [1_000, 1_000])
  })

  it('hides its token if an error sends it back', async (t) => {
    const headers = { Authorization: 'Bearer s3cret', 'X-Consul-Token': 'other' }
    const reply = await ask(t, (request, response) => void response.writeHead(500).end(request.rawHeaders.join()), {
      headers,
    })
    assert.doesNotMatch(refusal(reply, { advice: {} }).message, /s3cret|other/)
    assert.match(reply.text, /Bearer \(token\)/)
  })

  it('follows no redirect, because it would take the token along', async (t) => {
    let led = 0
    const elsewhere = await serveLoopback(t, (_request, response) => void response.end(String(led++)))
    const reply = await ask(
      t,
      (_request, response) => void response.writeHead(302, { Location: elsewhere.url }).end(),
      {
        headers: { 'X-Token': 'secret' },
      },
    )
    const error = refusal(reply, { advice: {} })
    assert.equal(error.code, 'http_302')
    assert.match(error.message, /\/list .*302 to http:.*Check url/)
    assert.equal(led, 0)
  })

  it('reads no more than its limit, compressed or not', async (t) => {
    await assert.rejects(ask(t, flooding()), { code: 'bad_answer', message: /\/list exceeds 65536 bytes/ })
    const bomb = gzipSync(Buffer.alloc(32 * KB * KB))
    assert.ok(bomb.length < 64 * KB)
    await assert.rejects(
      ask(t, (_request, response) => void response.writeHead(200, { 'Content-Encoding': 'gzip' }).end(bomb)),
      { code: 'bad_answer' },
    )
  })

  it('ends if the head or the body does not come in time, and its message has the address to show', async (t) => {
    for (const begin of [undefined, '[']) {
      const clock = createManualClock()
      const { promise: asked, resolve } = Promise.withResolvers<void>()
      const asking = ask(
        t,
        (_request, response) => {
          if (begin !== undefined) response.write(begin)
          resolve()
        },
        { clock, shown: 'http://web/list' },
      )
      await asked
      const rejected = assert.rejects(asking, {
        code: 'timeout',
        message: /5000 ms .*http:\/\/web\/list/,
      })
      await clock.advance(5_000)
      await rejected
      assert.equal(clock.sleeping(), 0)
    }
  })

  it('ends with the signal, and with its reason', async (t) => {
    const ended = new AbortController()
    const { url, asked } = await serveLoopback(t, () => undefined)
    const request = { target: url, timeoutMs: 5_000, maxBytes: KB }
    const asking = send(request, context({ signal: ended.signal }))
    await asked
    ended.abort(new Error('enough'))
    await assert.rejects(asking, new Error('enough'))
  })

  it('says why the server could not be reached', async () => {
    const target = await nowhere()
    const asking = send({ target, timeoutMs: 5_000, maxBytes: KB }, context())
    await assert.rejects(asking, { code: 'unreachable', message: /ECONNREFUSED.*Check url/ })
  })
})

describe('an HTTP response', () => {
  it('with an error status gives the message of the other side on one short line', async (t) => {
    const body = `No cluster leader\u001b[31m${'x'.repeat(500)}\nat line 2`
    const reply = await ask(t, (_request, response) => void response.writeHead(500).end(body))
    const { message } = refusal(reply, { advice: { 500: 'Check the leader.' } })
    assert.match(message, / 500 No cluster leader\?\[…\. Check the leader\.$/)
    assert.ok(message.length < 250)
    assert.match(refusal(reply, { advice: {}, detail: 'no_leader' }).message, / 500 no_leader\. Check url/)
  })

  it('that is not JSON is quoted with its beginning', async (t) => {
    for (const [body, got] of [
      ['<html>\n<body>', / "<html>\\n<body>" instead of JSON/],
      ['', / an empty body instead of JSON/],
      ['\0\0', / "\\u0000\\u0000" instead of JSON/],
      ['['.repeat(60_000), / "\[{80}…" instead of JSON/],
    ] as const) {
      const reply = await ask(t, (_request, response) => void response.end(body))
      assert.throws(() => jsonOf(reply), { code: 'bad_answer', message: got })
    }
    assert.deepEqual(jsonOf(await ask(t, (_request, response) => void response.end('null'))), null)
  })
})
