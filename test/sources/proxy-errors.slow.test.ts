import assert from 'node:assert/strict'
import type { RequestListener } from 'node:http'
import { describe, it } from 'node:test'
import { allSources } from '../../agent/plugins/open.ts'
import { transports } from '../../sources/shared/transports.ts'
import { observe } from '../../sources/source.ts'
import { parseOptions } from '../contract/source-contract.ts'
import { withCredentials } from '../support/aws-credentials.ts'
import { setVariable } from '../support/environment.ts'
import { createFakeLog } from '../support/fakes.ts'
import { serveProxy } from '../support/proxy-server.ts'
import { serveTls, withoutTls } from '../support/tls-servers.ts'

withCredentials()

const SOURCES = {
  http: (url: string) => ({ url, node: '{name}' }),
  dns: (server: string) => ({ server, query: 'web.test' }),
  ec2: (endpoint: string) => ({ endpoint, region: 'eu-west-1', tags: {} }),
  cloudmap: (endpoint: string) => ({ endpoint, region: 'eu-west-1', namespace: 'prod', service: 'web' }),
  consul: (url: string) => ({ url, service: 'web' }),
  rancher: (url: string) => ({ url }),
  function: (url: string) => ({ url, topology: 'web' }),
}
const PASSWORD = 'correct-horse'
const ENCODED = btoa(`me:${PASSWORD}`)
const FAULTS: Record<string, RequestListener> = {
  'closes the connection': ({ socket }) => void socket.destroy(),
  'does not respond': () => undefined,
  'responds with 502': (_request, response) => void response.writeHead(502).end(),
  'repeats the credentials in a 407': (_request, response) =>
    void response.writeHead(407).end(`${ENCODED} ${PASSWORD}`),
  'sends a page': (_request, response) => void response.end('<html><p>Please log in'),
  'sends JSON of its own': (_request, response) => void response.end('{"error":"blocked"}'),
  'sends broken gzip': (_request, response) => void response.writeHead(200, { 'content-encoding': 'gzip' }).end('no'),
  'sends a status that HTTP does not have': ({ socket }) => void socket.end('HTTP/1.1 999 Odd\r\n\r\n'),
}

async function failureOf(kind: keyof typeof SOURCES, options: Record<string, unknown>) {
  const { signal } = new AbortController()
  const context = { ...transports, source: kind, self: 'app@10.0.0.1', signal, now: Date.now, log: createFakeLog() }
  const observation = await observe(await allSources[kind](), parseOptions(kind, options), context)
  return observation.outcome === 'failed' ? observation.error : assert.fail(JSON.stringify(observation))
}

for (const [kind, optionsFor] of Object.entries(SOURCES)) {
  describe(`the error of the ${kind} source names the proxy, without its password,`, () => {
    for (const [what, handle] of Object.entries(FAULTS)) {
      it(`if the proxy ${what}`, async (t) => {
        const { host } = await serveProxy(t, { handle })
        setVariable(t, 'http_proxy', `http://me:${PASSWORD}@${host}`)
        const timeout = what === 'does not respond' ? '500ms' : '60s'
        const { message } = await failureOf(kind, { ...optionsFor('http://api.test'), timeout })
        assert.ok(message.includes(` through the proxy ${host} (http_proxy)`), message)
        assert.ok(!message.includes(PASSWORD) && !message.includes(ENCODED), message)
      })
    }

    it('if the certificate behind the tunnel is not trusted', { skip: withoutTls }, async (t) => {
      const server = await serveTls(t, 'elsewhere', () => undefined)
      const { host, url } = await serveProxy(t, { tunnelPort: new URL(server.url).port })
      setVariable(t, 'https_proxy', url)
      const { code, message } = await failureOf(kind, optionsFor('https://elsewhere.test'))
      assert.equal(code, 'tls_untrusted')
      assert.equal(message.split(` through the proxy ${host} (https_proxy)`).length, 2, message)
    })
  })
}
