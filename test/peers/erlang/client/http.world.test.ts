// The client against servers that behave as platforms and proxies do.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { describe, it } from 'node:test'
import { makeCertificates } from '../../../support/certificates.ts'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { flooding, nowhere, responds, serveLoopback } from '../../../support/loopback.ts'
import { missingReleases, joinReleases, releases } from '../../../support/otp.ts'
import { serveProxy } from '../../../support/proxy-server.ts'
import { until } from '../../../support/until.ts'
import type { Peer } from '../erlang.ts'
import { bootAlone, logOf, startAlone, statusOf, untilStatus } from './client-lab.ts'
import { startClient } from './erlang-client.ts'
import { stubPlan } from './stub-plan.ts'

const PLAN = stubPlan()
const TEXT = { 'Content-Type': 'text/plain' }
// Short enough for its renewals to serve as a clock.
const LEASE = 'ttl 150\n'

/** Makes one call, without the retries of a running client. */
function callOnce(peer: Peer, options: string): Promise<string> {
  return peer.evaluate(`
    {ok, Options} = rollcall_options:check(#{topology => web, ${options}}),
    {ok, Http} = rollcall_http:open(Options),
    unicode:characters_to_binary(element(3, rollcall_http:call(Http, {register, "1", true, none, false})))`)
}

// OTP's own HTTP client treats a 503 differently in each of these.
for (const otp of new Set([...releases, process.env.OTP ?? '27'])) {
  it(`shows a 503 with Retry-After after one request, on OTP ${otp}`, { skip: missingReleases([otp]) }, async (t) => {
    let requests = 0
    const { url } = await serveLoopback(t, (_, response) => {
      requests++
      response.writeHead(503, { ...TEXT, 'Retry-After': 1 }).end('store_unavailable [function] No store.\n')
    })
    const peer = await bootAlone(t, otp)
    assert.match(await callOnce(peer, `url => "${url}"`), /store_unavailable/)
    assert.equal(requests, 1)
    await startClient(peer, `url => "${url}", topology => web, register => true, join_timeout => 0`)
    await untilStatus(peer, 'troubles', /register => <<"store_unavailable/)
  })
}

for (const otp of joinReleases) {
  describe(`the client's calls on OTP ${otp}`, { skip: missingReleases([otp]), concurrency: 3 }, () => {
    const limits = [
      ['plan', 'POST', '3600'],
      ['register', 'PUT', new Date(Date.now() + 7_200_000).toUTCString()],
      ['wait', 'GET', '3600'],
    ]
    for (const [call, method, retryAfter] of limits) {
      it(`honour the Retry-After of a platform's 429 for ${call}`, async (t) => {
        const counts = { limited: 0, others: 0 }
        const { url } = await serveLoopback(t, (request, response) => {
          if (request.method === method) {
            counts.limited++
            response.writeHead(429, { 'Retry-After': retryAfter }).end('{"Message":"Rate Exceeded."}')
          } else if (request.method !== 'GET') {
            counts.others++
            response.writeHead(200, { 'Rollcall-Revision': '1' }).end(request.method === 'PUT' ? LEASE : PLAN)
          }
        })
        const peer = await startAlone(t, otp, url, 'register => true')
        await untilStatus(peer, 'troubles', new RegExp(`${call} => .*HTTP 429.*Rate Exceeded`))
        await until('more other calls than fit into the usual delay', () => counts.others > 130)
        assert.equal(counts.limited, 1)
      })
    }

    it('begin once a token fun that raised at the start returns the token', async (t) => {
      const { url } = await serveLoopback(t, responds(PLAN))
      const token = 'token => fun() -> {ok, Token} = persistent_term:get(token, "hunter2"), Token end'
      const peer = await startAlone(t, otp, url, token)
      await untilStatus(peer, 'troubles', /token fun failed.*badmatch/)
      await peer.evaluate('persistent_term:put(token, {ok, "hunter2"})')
      await untilStatus(peer, 'ready', 'true')
      assert.doesNotMatch(await logOf(peer), /hunter2/)
    })

    it('ask the token fun again after a 401, and survive its failure', async (t) => {
      let accepted = 'first'
      const { url } = await serveLoopback(t, (request, response) => {
        if (request.headers.authorization === `Bearer ${accepted}`) response.end(PLAN)
        else response.writeHead(401, TEXT).end('unauthenticated [function] Unknown token.\n')
      })
      const token = 'token => fun() -> maps:get(value, persistent_term:get(token, #{value => first})) end'
      const peer = await startAlone(t, otp, url, token)
      await untilStatus(peer, 'formed', 'true')
      await peer.evaluate('persistent_term:put(token, hunter2)')
      accepted = 'second'
      await untilStatus(peer, 'troubles', /token fun failed/)
      await peer.evaluate('persistent_term:put(token, #{value => <<16#FEFF/utf8, "second\\r\\n">>})')
      await untilStatus(peer, 'troubles', '#{}')
      assert.doesNotMatch(peer.output(), /hunter2/)
    })

    it('drop the error of a long poll before the next one ends, but keep it while all long polls fail', async (t) => {
      for (const failures of [1, Infinity]) {
        let polls = 0
        const { url } = await serveLoopback(t, (request, response) => {
          if (request.method === 'POST') response.writeHead(200, { 'Rollcall-Revision': '1' }).end(PLAN)
          else if (!request.url?.includes('wait=')) response.writeHead(304).end()
          else if (++polls <= failures) response.writeHead(504).end()
        })
        const peer = await startAlone(t, otp, url)
        await until('further long polls', () => polls > Math.min(failures, 10))
        assert.equal(/HTTP 504/.test(await statusOf(peer, 'troubles')), failures === Infinity)
        assert.ok(peer.output().split('HTTP 504').length - 1 <= 2, peer.output())
      }
    })

    it('share a connection, and report no error when the server closes it', async (t) => {
      const uses = new Map<unknown, number>()
      const { url } = await serveLoopback(t, ({ socket }, response) => {
        uses.set(socket, (uses.get(socket) ?? 0) + 1)
        if (uses.get(socket) === 3) socket.destroy()
        else response.end(PLAN)
      })
      const peer = await startAlone(t, otp, url)
      await until('three connections', () => uses.size >= 3)
      assert.deepEqual([...uses.values()].slice(0, 2), [3, 3])
      assert.doesNotMatch(peer.output(), /Cannot reach/)
    })

    it('send a large state as JSON if a firewall refuses the binary type', async (t) => {
      const state = 'x'.repeat(9_000)
      let received = ''
      let hasRefused = false
      const { url } = await serveLoopback(t, (request, response) => {
        response.statusCode = request.headers['content-type'] === 'application/json' ? 200 : 415
        hasRefused ||= response.statusCode === 415
        request.on('data', (chunk) => (received += chunk))
        request.on('end', () => response.end(stubPlan({ state: `"${state}"` })))
      })
      const peer = await startAlone(t, otp, url)
      await until('the state', () => received.includes(state))
      assert.ok(hasRefused)
      assert.equal(await statusOf(peer, 'troubles'), '#{}')
    })

    it('read each framing of a response, and name what is wrong with others', async (t) => {
      const peer = await bootAlone(t, otp)
      const chunked = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n'
      const table: [string, RegExp][] = [
        [`${chunked}2;a=b\r\nab\r\nA\r\n0123456789\r\n0\r\nTrailer: 1\r\n\r\n`, /"ab0123456789"/],
        ['HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.0 200 OK\r\n\r\nuntil closed', /"until closed"/],
        [`${chunked}5\r\nab`, /truncated/],
        [`${chunked}zz\r\n`, /not_http/],
        ['HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n', /not_http/],
        ['SSH-2.0-OpenSSH\r\n', /not_http/],
        ['HTTP/1.1 502 Bad\r\nRetry-After: soon\r\n\r\nBearer hunter2\n\x1b[1m\xff', /502\)\. Bearer \[token\] +\[1m"/],
      ]
      for (const [bytes, expected] of table) {
        const { url } = await serveLoopback(t, ({ socket }) => void socket.end(bytes, 'latin1'))
        const byName = url.replace('127.0.0.1', 'localhost')
        assert.match(await callOnce(peer, `url => "${byName}", token => hunter2`), expected)
      }
      const { url } = await serveLoopback(t, flooding())
      assert.match(await callOnce(peer, `url => "${url}"`), /response_too_large/)
    })

    it('verify a certificate for an IP address or a name with a final dot, and send neither as the server name', async (t) => {
      const directory = await temporaryDirectory()
      t.after(() => directory.remove())
      const peer = await bootAlone(t, otp)
      for (const [names, host, expected] of [
        ['IP:10.0.0.5', '10.0.0.5', /"name false"/],
        // As Caddy issues it.
        ['critical,IP:10.0.0.5', '10.0.0.5', /"name false"/],
        ['IP:fd00::5', '[fd00::5]', /"name false"/],
        ['DNS:10.0.0.5', '10.0.0.5', /"name false"/],
        ['DNS:function.test', 'function.test.', /"name function\.test"/],
        // The socket's own peer is the proxy, at 127.0.0.1.
        ['IP:127.0.0.1,IP:10.0.0.6', '10.0.0.5', /TLS alert/],
      ] as const) {
        const { tls } = makeCertificates(directory.path, names)
        const keys = { key: await readFile(tls.key), cert: await readFile(tls.cert) }
        const secure = createServer(keys, (request, response) =>
          responds(`name ${request.socket.servername}`)(request, response),
        )
        t.after(() => void secure.close())
        await once(secure.listen(0, '127.0.0.1'), 'listening')
        const proxy = await serveProxy(t, { handle: responds('proxy'), tunnelPort: String(secure.address().port) })
        const options = `url => "https://${host}", proxy => {{"127.0.0.1", ${new URL(proxy.url).port}}, []}`
        assert.match(await callOnce(peer, `${options}, cacertfile => "${tls.ca}"`), expected)
        assert.match(await callOnce(peer, `${options}, cacertfile => "${directory.path}/other.pem"`), /TLS alert/)
      }
    })

    it('use the proxy unless the host is an exception, and verify the certificate through it', async (t) => {
      const directory = await temporaryDirectory()
      t.after(() => directory.remove())
      const { tls } = makeCertificates(directory.path, 'DNS:*.function.test')
      const keys = { key: await readFile(tls.key), cert: await readFile(tls.cert) }
      const secure = createServer(keys, responds('tunnel')).listen(0, '127.0.0.1')
      t.after(() => void secure.close())
      await once(secure, 'listening')
      const tunnelPort = String((secure.address() as AddressInfo).port)
      const proxy = await serveProxy(t, { handle: responds('proxy'), tunnelPort })
      const direct = await serveLoopback(t, responds('direct'))
      const peer = await bootAlone(t, otp)
      const options = `cacertfile => "${tls.ca}", proxy => {{"127.0.0.1", ${new URL(proxy.url).port}}, ["127.0"]}`
      const call = (url: string) => callOnce(peer, `url => "${url}", ${options}`)
      assert.match(await call(direct.url), /"direct"/)
      assert.match(await call('http://a.function.test/base/'), /"proxy"/)
      assert.match(await call('https://a.function.test'), /"tunnel"/)
      assert.match(await call('https://other.test'), /TLS alert/)
      const stopped = `proxy => {{<<"127.0.0.1">>, ${new URL(await nowhere()).port}}, []}`
      assert.match(await callOnce(peer, `url => "${direct.url}", ${stopped}`), /reach the proxy .*econnrefused/)
      assert.deepEqual(proxy.requests, [
        'PUT http://a.function.test/base/v1/topologies/web/members/app%40127.0.0.1',
        'CONNECT a.function.test:443',
        'CONNECT other.test:443',
      ])
    })
  })
}
