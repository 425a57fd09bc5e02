import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createClient } from '../../../clients/typescript/client.ts'
import { parseConfig } from '../../../core/index.ts'
import { createApp } from '../../../functions/hosts/library/app.ts'
import { http1Fetch, http1Options } from '../../../runtime/http/http1.ts'
import { responds, serveLoopback } from '../../support/loopback.ts'

/** Node.js creates its dispatcher when it loads undici, which `Headers` is part of. */
function loadDispatcher() {
  void new Headers()
  return globalThis[Symbol.for('undici.globalDispatcher.2')]
}

it("sends a request through the program's global dispatcher, without HTTP/2", async (t) => {
  const { url } = await serveLoopback(t, responds('ok'))
  const spy = t.mock.method(loadDispatcher(), 'dispatch').mock
  const response = await http1Fetch(url)
  assert.equal(await response.text(), 'ok')
  const [options] = spy.calls.map((call) => call.arguments[0]).filter(({ origin }) => origin === url)
  assert.equal(options.allowH2, false)
})

it("queries the sources of a program's discovery function without HTTP/2", async (t) => {
  const { url, asked } = await serveLoopback(t, responds('[]'))
  const spy = t.mock.method(loadDispatcher(), 'dispatch').mock
  const topologies = { web: { sources: [{ http: { url, node: '{name}' } }] } }
  const app = createApp(parseConfig({ topologies, auth: 'none', log: { level: 'silent' } }))
  await app.fetch(new Request('http://127.0.0.1/v1/topologies/web/members'))
  await asked
  const [options] = spy.calls.map((call) => call.arguments[0]).filter(({ origin }) => origin === url)
  assert.equal(options.allowH2, false)
})

it('serves the handler of an older undici, whose fetch a program has made the global one', async (t) => {
  const { url } = await serveLoopback(t, responds('ok'))
  loadDispatcher()
  const { promise: status, resolve, reject } = Promise.withResolvers()
  const handler = { onConnect() {}, onHeaders: resolve, onData() {}, onComplete() {}, onError: reject }
  http1Options().dispatcher.dispatch({ origin: url, path: '/', method: 'GET' }, handler)
  assert.equal(await status, 200)
})

it("leaves the connections to a program's own fetch", async () => {
  let given: RequestInit
  async function fetch(_url, init): Promise<Response> {
    given = init
    return new Response('', { status: 404 })
  }
  await assert.rejects(createClient({ url: 'http://127.0.0.1:1', topology: 'web', fetch }).members())
  assert.equal(given.dispatcher, undefined)
})
