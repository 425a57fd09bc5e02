import assert from 'node:assert/strict'
import type { RequestListener } from 'node:http'
import { describe, it } from 'node:test'
import { send } from '../../../runtime/http/request.ts'
import { fetchTrusting } from '../../../runtime/http/node-fetch.ts'
import { proxyFor } from '../../../runtime/http/proxy.ts'
import { transports } from '../../../sources/shared/transports.ts'
import { setVariable } from '../../support/environment.ts'
import { serveLoopback } from '../../support/loopback.ts'
import { serveProxy } from '../../support/proxy-server.ts'
import { until } from '../../support/until.ts'
import { certificateFiles, serveTls, withoutTls } from '../../support/tls-servers.ts'

const ENV = { HTTP_PROXY: 'http://plain:3128', HTTPS_PROXY: 'secure:3128' }

/** The host of the proxy for a URL; `direct` if there is none. */
function through(url: string, env: Record<string, string> = ENV): string {
  return proxyFor(new URL(url), env)?.url.host ?? 'direct'
}

describe('the proxy of the environment', () => {
  it('is that of the scheme, in lower case first', () => {
    assert.equal(through('http://api.test/x'), 'plain:3128')
    assert.equal(through('https://api.test/x'), 'secure:3128')
    assert.equal(through('https://api.test/x', { ...ENV, https_proxy: 'https://other' }), 'other')
    assert.equal(through('https://api.test/x', { HTTP_PROXY: 'http://plain:3128', https_proxy: '' }), 'direct')
  })

  it('is not used for loopback and link-local addresses and the Kubernetes cluster, whatever NO_PROXY says', () => {
    const env = { ...ENV, KUBERNETES_SERVICE_HOST: '10.96.0.1' }
    const machine = ['localhost', 'db.localhost', '127.0.0.1', '127.8.0.1', '[::1]', '[::ffff:127.0.0.1]']
    const link = ['169.254.169.254', '[fe80::1]', '[fd00:ec2::254]', 'metadata.google.internal', 'rancher-metadata']
    const cluster = ['10.96.0.1', 'consul', 'app.default.svc', 'app.default.svc.cluster.local']
    for (const host of [...machine, ...link, ...cluster]) {
      assert.equal(through(`https://${host}:8443/`, env), 'direct', host)
    }
    assert.equal(through('https://10.96.0.2', env), 'secure:3128')
    assert.equal(through('https://[fd00:96::1]', { ...ENV, KUBERNETES_SERVICE_HOST: 'fd00:96::1' }), 'direct')
  })

  it('is not used for what NO_PROXY names', () => {
    const blocks = '10.0.0.0/8,192.0.2.7,fd00::/8, 10.0.0.0/99,x/y'
    const env = { ...ENV, NO_PROXY: `a.test, .b.test,*.c.test ${blocks},d.test:8443,[2001:db8::1]:8443` }
    const named = ['a.test', 'x.a.test', 'x.b.test', 'x.c.test', 'd.test:8443']
    const addresses = ['10.9.9.9', '192.0.2.7', '[fd00:1::1]', '[2001:db8::1]:8443']
    for (const host of [...named, ...addresses]) assert.equal(through(`https://${host}/`, env), 'direct', host)
    for (const host of ['xa.test', 'd.test', '11.0.0.1', '192.0.2.70', '[2001:db8::1]']) {
      assert.equal(through(`https://${host}/`, env), 'secure:3128', host)
    }
    assert.equal(through('https://a.test', { ...ENV, NO_PROXY: '*' }), 'direct')
    assert.equal(through('https://a.test', { ...ENV, NO_PROXY: 'a.test', no_proxy: 'b.test' }), 'secure:3128')
  })

  it('does not depend on a trailing dot in the host or in NO_PROXY', () => {
    for (const host of ['a.test', 'a.test.', 'x.a.test.']) {
      for (const NO_PROXY of ['a.test', 'a.test.', '.a.test.', 'A.TEST.:443']) {
        assert.equal(through(`https://${host}/`, { ...ENV, NO_PROXY }), 'direct', `${host} ${NO_PROXY}`)
      }
    }
    assert.equal(through('https://localhost./'), 'direct')
    assert.equal(through('https://xa.test./', { ...ENV, NO_PROXY: 'a.test., .' }), 'secure:3128')
  })

  it('may have its scheme in capitals', () => {
    assert.equal(through('https://a.test', { HTTPS_PROXY: 'HTTP://Proxy:3128' }), 'proxy:3128')
  })

  it('is refused if a part of its password would be taken for its port', () => {
    for (const password of ['4711/x', '4711?x', '4711#x']) {
      assert.throws(() => through('https://a.test', { HTTPS_PROXY: `http://me:${password}@proxy:3128` }), {
        code: 'config',
        message: /^(?!.*4711).*HTTPS_PROXY.*%2F, %3F and %23/,
      })
    }
  })

  it('must be an HTTP proxy, and an error does not show its address', () => {
    assert.throws(() => through('https://a.test', { HTTPS_PROXY: 'socks5://me:hunter2@a' }), {
      code: 'config',
      message: /^(?!.*(hunter2|socks5)).*HTTPS_PROXY.*http:\/\/proxy:3128/,
    })
  })
})

/** The address of a proxy, with a password that is only partly encoded. */
const withPassword = ({ host }: { host: string }) => `http://me:p%40ss%@${host}`
const CREDENTIALS = `Basic ${btoa('me:p@ss%')}`

async function textOf(target: string, use: typeof fetch): Promise<string> {
  const context = { fetch: use, signal: new AbortController().signal, now: Date.now }
  const { status, text } = await send({ target, timeoutMs: 60_000, maxBytes: 1_024 }, context)
  return `${status} ${text}`
}

describe('a request through a proxy', () => {
  it('reaches an http:// server, by its whole address and with the password', async (t) => {
    const echo: RequestListener = ({ headers }, response) => {
      response.end(`${headers.host} ${headers['proxy-authorization']}`)
    }
    const proxy = await serveProxy(t, { handle: echo })
    setVariable(t, 'HTTP_PROXY', withPassword(proxy))
    const target = 'http://api.test:8080/servers?page=2'
    assert.equal(await textOf(target, transports.fetch), '200 api.test:8080 Basic (token)')
    const local = await serveLoopback(t, echo)
    assert.match(await textOf(local.url, transports.fetch), /^200 127\.0\.0\.1:\d+ undefined$/)
    assert.deepEqual(proxy.requests, [`GET ${target} ${CREDENTIALS}`])
  })

  it('reaches an https:// server by a tunnel, which it uses again, and checks its certificate', {
    skip: withoutTls,
  }, async (t) => {
    const server = await serveTls(t, 'elsewhere', (_request, response) => void response.end('[]'))
    const proxy = await serveProxy(t, { tunnelPort: new URL(server.url).port })
    setVariable(t, 'https_proxy', withPassword(proxy))
    const target = server.url.replace('127.0.0.1', 'elsewhere.test')
    const trusting = fetchTrusting(certificateFiles().ca)
    assert.deepEqual([await textOf(target, trusting), await textOf(target, trusting)], ['200 []', '200 []'])
    assert.deepEqual(proxy.requests, [`CONNECT ${new URL(target).host} ${CREDENTIALS}`])
    await assert.rejects(textOf(target, transports.fetch), { code: 'tls_untrusted' })
    const other = target.replace('elsewhere.test', 'api.test')
    await assert.rejects(textOf(other, trusting), { code: 'tls_wrong_host' })
  })

  it('has neither the credentials nor the fragment of its URL in the request line', async (t) => {
    const proxy = await serveProxy(t, { handle: ({ headers }, response) => void response.end(headers.authorization) })
    setVariable(t, 'http_proxy', proxy.url)
    const response = await fetchTrusting()('http://me:word@api.test/list?page=1#top')
    assert.equal(await response.text(), `Basic ${btoa('me:word')}`)
    assert.deepEqual(proxy.requests, ['GET http://api.test/list?page=1'])
  })

  it('that is aborted while the proxy opens the tunnel ends at once, and closes its connection', async (t) => {
    const proxy = await serveProxy(t, {})
    setVariable(t, 'https_proxy', proxy.url)
    const stop = new AbortController()
    const asking = fetchTrusting()('https://api.test', { signal: stop.signal })
    await until('the request for a tunnel', () => proxy.requests.length === 1)
    stop.abort()
    await assert.rejects(asking, { name: 'AbortError' })
    await until('the connection to close', () => proxy.sockets.every(({ destroyed }) => destroyed))
  })

  it('that the proxy refuses, or that does not reach it, fails and names the variable', async (t) => {
    const { url } = await serveLoopback(t, () => undefined)
    const proxy = await serveProxy(t, { tunnelPort: new URL(url).port, status: '407 Proxy Authentication Required' })
    setVariable(t, 'HTTPS_PROXY', `http://me:wrong@${proxy.host}`)
    await assert.rejects(
      textOf('https://api.test', transports.fetch),
      ({ code, message }: Error & { code: string }) => {
        assert.equal(code, 'proxy_failed')
        assert.match(message, /api\.test:443 .*407 Proxy Authentication Required.*HTTPS_PROXY.*NO_PROXY/)
        assert.doesNotMatch(message, /wrong/)
        return true
      },
    )
    setVariable(t, 'HTTPS_PROXY', 'http://127.0.0.1:1')
    setVariable(t, 'HTTP_PROXY', 'http://127.0.0.1:1')
    for (const scheme of ['http', 'https']) {
      const message = /api\.test.* proxy 127\.0\.0\.1:1 .*ECONNREFUSED.*HTTPS?_PROXY/
      await assert.rejects(textOf(`${scheme}://api.test`, transports.fetch), { code: 'proxy_failed', message })
    }
  })
})
