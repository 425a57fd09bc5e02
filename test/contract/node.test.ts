import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer, request, Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { type Config, parseConfig } from '../../core/config/config.ts'
import { serve } from '../../functions/node.ts'
import { createMemoryLog } from '../support/scripted.ts'
import { describeContract, refusal } from './contract.ts'

const TOPOLOGIES = { web: { sources: [{ static: { nodes: ['a@h'] } }] } }

function configOf(raw: object): Config {
  return parseConfig(raw, { file: 'test', env: {} })
}

describeContract({
  name: 'Node',
  registry: {},
  waits: 'everywhere',
  async start(config) {
    const directory = await mkdtemp(join(tmpdir(), 'rollcall-node-'))
    const { url, close } = await serve({ config: configOf(config), log: createMemoryLog(), port: 0, folder: directory })
    return {
      fetch: (path, init) => fetch(url + path, init),
      async close() {
        await close()
        await rm(directory, { recursive: true })
      },
    }
  },
})

describe('serve', () => {
  const log = createMemoryLog()
  const open = configOf({ auth: 'local', topologies: TOPOLOGIES })

  /** Sends its own Host header, which fetch does not allow. */
  async function statusUnder(url: string, host: string): Promise<number | undefined> {
    const sent = request(`${url}/v1/topologies`, { headers: { host } }).end()
    const [response] = await once(sent, 'response')
    response.resume()
    return response.statusCode
  }

  it('does not start without auth, and says what to write', async () => {
    const started = serve({ config: configOf({ topologies: TOPOLOGIES }), log, port: 0 })
    await assert.rejects(started, { code: 'auth_not_configured', message: /rollcall token.*auth: local/ })
  })

  it('with auth: local serves this machine only, and no foreign host name that points to it', async (t) => {
    const { url, close } = await serve({ config: open, log, port: 0 })
    t.after(close)
    const { port } = new URL(url)
    for (const host of [
      'localhost',
      `localhost:${port}`,
      'LOCALHOST',
      '127.0.0.1',
      `127.1.2.3:${port}`,
      '[::1]',
      `[::1]:${port}`,
    ]) {
      assert.equal(await statusUnder(url, host), 200, host)
    }
    for (const host of [
      'evil.test',
      `evil.test:${port}`,
      'localhost.evil.test',
      '127.0.0.1.evil.test',
      '10.0.0.1',
      '[::2]',
      '0.0.0.0',
    ]) {
      assert.equal(await statusUnder(url, host), 403, host)
    }
  })

  it('with auth: local refuses to listen on an address that others can reach', async () => {
    for (const host of ['0.0.0.0', '::', '10.0.0.1', 'example.com', '']) {
      await assert.rejects(serve({ config: open, log, port: 0, host }), {
        code: 'auth_not_configured',
        message: /auth: none/,
      })
    }
  })

  it('with auth, or with auth none, listens on the given address and serves any host name', async (t) => {
    const { url, close } = await serve({
      config: configOf({ topologies: TOPOLOGIES, auth: 'none' }),
      log,
      port: 0,
      host: '0.0.0.0',
    })
    t.after(close)
    assert.equal(await statusUnder(url, 'discovery.test'), 200)
  })

  it('listens on IPv6', async (t) => {
    const { url, close } = await serve({ config: open, log, port: 0, host: '::1' })
    t.after(close)
    assert.match(url, /^http:\/\/\[::1\]:\d+$/)
    assert.equal((await fetch(`${url}/healthz`)).status, 200)
  })

  it('is ready after its sources have responded', async (t) => {
    const { url, close } = await serve({ config: open, log, port: 0 })
    t.after(close)
    assert.equal((await fetch(`${url}/readyz`)).status, 200)
  })

  it('says if a port is in use, or if the host is invalid', async () => {
    const other = createServer().listen(0, '127.0.0.1')
    await once(other, 'listening')
    const { port } = other.address() as AddressInfo
    await assert.rejects(serve({ config: open, log, port }), {
      code: 'port_in_use',
      message: new RegExp(`:${port} .*--port`),
    })
    other.close()
    await once(other, 'close')
    const config = configOf({ topologies: TOPOLOGIES, auth: 'none' })
    await assert.rejects(serve({ config, log, port: 0, host: '192.0.2.1' }), {
      code: 'listen',
      message: /192\.0\.2\.1/,
    })
  })

  it('blames a privileged port, and not the host', async (t) => {
    t.mock.method(Server.prototype, 'listen', function (this: Server) {
      this.emit('error', Object.assign(new Error('permission denied'), { code: 'EACCES' }))
    })
    await assert.rejects(serve({ config: open, log, port: 80 }), { code: 'listen', message: /below 1024(?!.*--host)/ })
  })

  it("keeps an idle connection for longer than Caddy's two minutes", async (t) => {
    const { url, close } = await serve({ config: open, log, port: 0 })
    t.after(close)
    const [response] = await once(request(`${url}/healthz`).end(), 'response')
    response.resume()
    assert.ok(Number(response.headers['keep-alive'].replace('timeout=', '')) > 120)
  })

  it('refuses a source that only an agent can query', async () => {
    const config = configOf({ auth: 'local', topologies: { web: { sources: [{ exec: { command: ['ls'] } }] } } })
    await assert.rejects(serve({ config, log, port: 0 }), { code: 'config', message: /source exec/ })
  })

  it('completes running requests when it closes, and accepts no new ones', async (t) => {
    const { url, close } = await serve({ config: open, log, port: 0 })
    t.after(close)
    const headers = { expect: '100-continue' }
    const upload = request(`${url}/v1/topologies/web/plan`, { method: 'POST', headers })
    upload.write('{"self":"a@h",')
    await once(upload, 'continue')
    const answered = once(upload, 'response')
    const closed = close()
    await assert.rejects(fetch(`${url}/healthz`))
    upload.end('"connected":[]}')
    const [response] = await answered
    assert.equal(response.statusCode, 200)
    response.resume()
    await closed
  })

  it('answers invalid requests with a status, not with silence', async (t) => {
    const { url, close } = await serve({ config: open, log, port: 0 })
    t.after(close)
    assert.deepEqual(await refusal(await fetch(`${url}/v1/topologies/%00/members`)), [404, 'unknown_topology'])
  })
})
