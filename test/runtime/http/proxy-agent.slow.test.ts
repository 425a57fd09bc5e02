import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import type { RequestListener } from 'node:http'
import { describe, it, type TestContext } from 'node:test'
import { runCli, temporaryDirectory } from '../../support/cli-process.ts'
import { missingPrograms } from '../../support/programs.ts'
import { type ProxyBehaviour, serveProxy } from '../../support/proxy-server.ts'
import { certificateFiles, serveTls } from '../../support/tls-servers.ts'

const list: RequestListener = (_request, response) => void response.end('[{"name":"web@10.1.2.3"}]')

interface Setting extends ProxyBehaviour {
  readonly target: string
  readonly credentials?: string
  readonly env?: Record<string, string>
}

/** Fetches the list with `rollcall look` and with curl, and requires that the proxy gets the same requests from both. */
async function compare(t: TestContext, { target, credentials = '', env, ...behaviour }: Setting) {
  const { ca } = certificateFiles()
  const server = await serveTls(t, 'elsewhere', list)
  const proxy = await serveProxy(t, { handle: list, tunnelPort: new URL(server.url).port, ...behaviour })
  const url = proxy.url.replace('//', `//${credentials}`)
  const variables = { http_proxy: url, https_proxy: url, NODE_EXTRA_CA_CERTS: ca, ...env }
  const config = { topologies: { web: { sources: [{ http: { url: target, node: '{name}' } }] } } }
  const directory = await temporaryDirectory({ 'rollcall.yaml': JSON.stringify(config) })
  t.after(() => directory.remove())
  const { stdout } = await runCli(['look'], { cwd: directory.path, env: variables })
  const requests = proxy.requests.splice(0)
  const byCurl = await new Promise<string>((resolve) => {
    const options = { env: { PATH: process.env.PATH, ...variables } }
    execFile('curl', ['-q', '--cacert', ca, '--proxy-cacert', ca, target], options, (_error, body) => resolve(body))
  })
  assert.deepEqual(requests, proxy.requests, stdout)
  assert.equal(stdout.includes('web@10.1.2.3'), byCurl.includes('web@10.1.2.3'), stdout)
  return { stdout, requests }
}

describe('like curl, a source', { skip: missingPrograms('curl', 'openssl') }, () => {
  const [plain, secure] = ['http://elsewhere.test/list', 'https://elsewhere.test/list']
  const working: Record<string, Setting> = {
    'checks the certificate of an https:// proxy against the proxy': { target: plain, certificate: 'good' },
    'tunnels through an https:// proxy': { target: secure, certificate: 'good' },
    'passes the proxy once with NODE_USE_ENV_PROXY': { target: plain, env: { NODE_USE_ENV_PROXY: '1' } },
    'opens one tunnel with NODE_USE_ENV_PROXY': { target: secure, env: { NODE_USE_ENV_PROXY: '1' } },
    'takes any 2xx for an open tunnel': { target: secure, status: '204 No Content' },
    'sends a password without a user': { target: plain, credentials: ':only@' },
    'sends a password that is not UTF-8 byte for byte': { target: secure, credentials: 'me:k%E4se@' },
  }
  for (const [what, setting] of Object.entries(working)) {
    it(what, async (t) => {
      const { stdout, requests } = await compare(t, setting)
      assert.match(stdout, /complete, 1 member/)
      assert.equal(requests.length, 1)
    })
  }

  it("refuses a proxy that has the server's certificate, and blames the proxy", async (t) => {
    for (const target of [plain, secure]) {
      const { stdout, requests } = await compare(t, { target, certificate: 'elsewhere' })
      assert.match(stdout, /proxy_failed.* certificate of the proxy 127\.0\.0\.1:\d+ \(https?_proxy\) .*ALTNAME/)
      assert.deepEqual(requests, [])
    }
  })

  it('takes no 3xx for an open tunnel', async (t) => {
    const { stdout } = await compare(t, { target: secure, status: '300 Multiple Choices' })
    assert.match(stdout, /proxy_failed.*300 Multiple Choices/)
  })
})
