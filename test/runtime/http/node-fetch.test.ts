import assert from 'node:assert/strict'
import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { gzipSync } from 'node:zlib'
import { send } from '../../../runtime/http/request.ts'
import { createConnections, fetchTrusting } from '../../../runtime/http/node-fetch.ts'
import { serveLoopback } from '../../support/loopback.ts'
import { certificateFiles, type ServerCertificate, serveTls, withoutTls } from '../../support/tls-servers.ts'

function get(target: string, use: typeof fetch) {
  const context = { fetch: use, signal: new AbortController().signal, now: () => 1_000 }
  return send({ target, timeoutMs: 60_000, maxBytes: 1_024 }, context)
}

/** Asks a server with this certificate. */
async function ask(t: TestContext, certificate: ServerCertificate, use: typeof fetch) {
  const { url, asked } = await serveTls(t, certificate, (_request, response) => void response.end('[]'))
  return { reply: get(url, use), asked, url }
}

it('probes a silent connection early enough to notice a dead server within 15 s', async (t) => {
  const { url } = await serveLoopback(t, (_request, response) => response.flushHeaders())
  const { mock } = t.mock.method(Socket.prototype, 'setKeepAlive')
  const connections = createConnections(undefined, {})
  t.after(() => connections.close())
  await connections.fetch(url)
  const [isEnabled, idleMs] = mock.calls.at(-1).arguments
  const tenProbesMs = 10_000
  assert.ok(isEnabled && idleMs + tenProbesMs < 15_000, `${idleMs} ms`)
})

describe('a request over https://', { skip: withoutTls }, () => {
  it('reaches a server only if a trusted CA signed its certificate, and says what to do otherwise', async (t) => {
    const { ca, otherCa } = certificateFiles()
    const trusted = await ask(t, 'good', fetchTrusting(ca))
    assert.equal((await trusted.reply).text, '[]')
    for (const use of [fetch, fetchTrusting(otherCa)]) {
      const { reply, asked, url } = await ask(t, 'good', use)
      await assert.rejects(reply, ({ code, message }: Error & { code: string }) => {
        assert.equal(code, 'tls_untrusted')
        assert.ok(message.includes(url), message)
        assert.match(message, /not trusted: [A-Z_]+.*caFile/)
        return true
      })
      assert.equal(asked(), 0)
    }
  })

  it('is not sent to a server whose certificate has expired or is for another host', async (t) => {
    const trusting = fetchTrusting(certificateFiles().ca)
    const expired = await ask(t, 'expired', trusting)
    await assert.rejects(expired.reply, { code: 'tls_expired', message: /expired.*Renew/ })
    const elsewhere = await ask(t, 'elsewhere', trusting)
    const message = /is for DNS:elsewhere\.test/
    await assert.rejects(elsewhere.reply, { code: 'tls_wrong_host', message })
    assert.deepEqual([expired.asked(), elsewhere.asked()], [0, 0])
  })

  it('to a server without TLS asks whether the address is http://', async (t) => {
    const { url } = await serveLoopback(t, () => undefined)
    await assert.rejects(get(url.replace('http:', 'https:'), fetch), {
      code: 'unreachable',
      message: /not TLS.*http:\/\//,
    })
  })

  it('trusts a new CA as soon as the file has it', async (t) => {
    const { ca, otherCa } = certificateFiles()
    const directory = await mkdtemp(join(tmpdir(), 'rollcall-ca-'))
    t.after(() => rm(directory, { recursive: true }))
    const caFile = join(directory, 'ca.pem')
    const trusting = fetchTrusting(caFile)
    const code = async () => {
      const { reply } = await ask(t, 'good', trusting)
      return await reply.then(
        () => 'answered',
        (error: { code: string }) => error.code,
      )
    }
    assert.equal(await code(), 'ca_unreadable')
    await writeFile(caFile, 'no certificate')
    assert.equal(await code(), 'ca_unreadable')
    await copyFile(otherCa, caFile)
    assert.equal(await code(), 'tls_untrusted')
    await copyFile(ca, caFile)
    assert.equal(await code(), 'answered')
  })

  it('sends its method, headers and body, and gives the status, the headers and an empty body', async (t) => {
    const trusting = fetchTrusting(certificateFiles().ca)
    const { url } = await serveTls(t, 'good', (request, response) => {
      const { method, headers } = request
      request.on('data', (body) => {
        response.writeHead(204, { 'X-Seen': `${method} ${headers['x-token'] as string} ${String(body)}` }).end()
      })
    })
    for (const body of ['text', new TextEncoder().encode('text')]) {
      const response = await trusting(url, { method: 'PUT', headers: { 'X-Token': 'secret' }, body })
      assert.deepEqual([response.status, response.headers.get('x-seen')], [204, 'PUT secret text'])
      assert.equal(await response.text(), '')
    }
  })

  it('gets a long response compressed, as with the global fetch', async (t) => {
    const names = ['gzip', 'GZIP', 'x-gzip']
    const { url } = await serveTls(t, 'good', ({ headers }, response) => {
      assert.equal(headers['accept-encoding'], 'gzip')
      response.writeHead(200, { 'Content-Encoding': names.pop() }).end(gzipSync('[]'))
    })
    const trusting = fetchTrusting(certificateFiles().ca)
    while (names.length > 0) assert.equal((await get(url, trusting)).text, '[]')
  })

  it('ends with its signal, also while the body arrives', async (t) => {
    const trusting = fetchTrusting(certificateFiles().ca)
    const { url } = await serveTls(t, 'good', (_request, response) => void response.write('['))
    const ended = new AbortController()
    const response = await trusting(url, { signal: ended.signal })
    const reading = response.text()
    ended.abort()
    await assert.rejects(reading)
    await assert.rejects(trusting(url, { signal: ended.signal }))
  })
})

it('a request that an idle connection loses is sent again on a new one', async (t) => {
  const connections = createConnections(undefined)
  t.after(() => connections.close())
  let requests = 0
  const { url } = await serveLoopback(t, ({ socket }, response) => {
    // Every second request finds a connection that the server has given up.
    if (++requests % 2 === 0) socket.resetAndDestroy()
    else response.end('[]')
  })
  for (const sent of [1, 3]) {
    assert.equal(await (await connections.fetch(url)).text(), '[]')
    assert.equal(requests, sent)
  }
})
