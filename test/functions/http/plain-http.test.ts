import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createWorker } from '../../../functions/worker-host.ts'
import { authFor } from '../../support/serve-process.ts'

const TOKEN = { authorization: 'Bearer nodes' }
const PUBLIC = '203.0.113.9'

/** Calls a Worker in this process. Cloudflare gives it the caller's address in a header. */
async function call(from, { url = 'http://h.test/v1/topologies', headers = TOKEN, ...settings } = {}) {
  const config = { log: { level: 'silent' }, auth: authFor('nodes'), topologies: { web: { sources: [] } }, ...settings }
  const request = new Request(url, { headers: { ...headers, ...(from && { 'cf-connecting-ip': from }) } })
  return await createWorker().fetch(request, { ROLLCALL_CONFIG: JSON.stringify(config) }, { waitUntil() {} })
}

describe('a token over plain HTTP', () => {
  it('is refused from a public address, with the advice to rotate it', async () => {
    for (const from of [PUBLIC, `::ffff:${PUBLIC}`, '2001:db8::9', '172.32.0.1', 'unknown']) {
      const response = await call(from)
      const { code, detail } = await response.json()
      assert.deepEqual([response.status, code], [403, 'tls_required'], from)
      assert.match(detail, /Rotate the token.*allowPlainHttp: true/)
    }
  })

  it('is refused in either header, on every route, and unless the first proxy had TLS', async () => {
    for (const options of [
      { headers: { 'rollcall-token': 'nodes' } },
      { url: 'http://h.test/' },
      { headers: { ...TOKEN, 'x-forwarded-proto': 'http' } },
      { headers: { ...TOKEN, 'x-forwarded-proto': 'http, https' } },
    ]) {
      assert.equal((await call(PUBLIC, options)).status, 403, JSON.stringify(options))
    }
  })

  it('passes from a private or link-local address, and through a service binding', async () => {
    const ipv4 = ['127.0.0.1', '10.0.0.5', '172.31.0.1', '192.168.1.1', '100.64.0.1', '169.254.1.1']
    const all = [...ipv4, ...ipv4.map((each) => `::ffff:${each}`), '::1', 'fd00::5', 'fe80::1%eth0', undefined]
    for (const from of all) assert.equal((await call(from)).status, 200, from)
  })

  it('passes behind a proxy with TLS, and with allowPlainHttp', async () => {
    for (const options of [
      { url: 'https://h.test/v1/topologies' },
      { headers: { ...TOKEN, 'x-forwarded-proto': 'https' } },
      { headers: { ...TOKEN, 'x-forwarded-proto': 'HTTPS, http' } },
      { allowPlainHttp: true },
      { auth: 'none' },
    ]) {
      assert.equal((await call(PUBLIC, options)).status, 200, JSON.stringify(options))
    }
  })

  it('does not concern a request without a token', async () => {
    assert.equal((await call(PUBLIC, { url: 'http://h.test/healthz', headers: {} })).status, 200)
    assert.equal((await call(PUBLIC, { headers: {} })).status, 401)
  })
})
