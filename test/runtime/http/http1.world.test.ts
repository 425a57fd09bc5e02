import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { getRequestListener } from '@hono/node-server'
import { WebSocketServer } from 'ws'
import { LIVE_HEADER, messageOf } from '../../../core/protocol/live.ts'
import { parseConfig } from '../../../core/index.ts'
import { createApp } from '../../../functions/hosts/library/app.ts'
import { hosts } from '../../lab/runtimes/hosts.ts'
import { serveProxy } from '../../support/proxy-server.ts'
import { serveBehindRelay } from '../../support/silent-relay.ts'
import { certificateFiles, withoutTls } from '../../support/tls-servers.ts'
import { soon, until } from '../../support/until.ts'

const CALLER = join(import.meta.dirname, 'repeating-caller.ts')
const FLAGS = {
  Node: [],
  Deno: ['run', '--no-prompt', '--no-lock', '--allow-net', '--allow-env'],
  Bun: ['run'],
}
// By then, a caller reuses its connection.
const LOST_REQUEST = 3

/**
 * Starts a discovery function whose connections go silent during one request. It offers WebSockets, and refuses them.
 */
async function serveFunction(t: TestContext, { lostRequest = LOST_REQUEST } = {}) {
  const topologies = { web: { sources: [{ registry: { store: 'memory' } }] } }
  const app = createApp(parseConfig({ topologies, auth: 'none', log: { level: 'silent' } }))
  const respond = getRequestListener((request) => app.fetch(request), { overrideGlobalObjects: false })
  const clientPorts: number[] = []
  const relay = await serveBehindRelay(t, (request, response) => {
    clientPorts.push(request.socket.remotePort)
    if (clientPorts.length === lostRequest) return relay.silence()
    response.setHeader(LIVE_HEADER, '1')
    void respond(request, response)
  })
  relay.server.on('upgrade', (_request, socket) => socket.destroy())
  return { ...relay, clientPorts }
}

for (const { name, program, missing } of hosts().filter((host) => host.name in FLAGS)) {
  const title = program === process.execPath ? 'this Node' : name

  describe(`a server that offers HTTP/2, called on ${title}`, { skip: missing || withoutTls }, () => {
    function start(t: TestContext, caller: string, url: string, variables = {}) {
      const { ca } = certificateFiles()
      const env = { NODE_EXTRA_CA_CERTS: ca, DENO_CERT: ca, DENO_NO_UPDATE_CHECK: '1', ...variables }
      const child = spawn(program, [...FLAGS[name], CALLER, caller, url], { env })
      t.after(() => child.kill('SIGKILL'))
      let output = ''
      child.stderr.on('data', (text) => (output += text))
      return { expireTimeout: () => child.stdin.write('\n'), hint: () => output }
    }

    async function assertRecovers({ clientPorts }, { expireTimeout, hint }): Promise<void> {
      await until('the request that is lost', () => clientPorts.length === LOST_REQUEST, { hint })
      expireTimeout()
      // A caller sends the second one only after the response to the first.
      await until('two requests after the timeout', () => clientPorts.length >= LOST_REQUEST + 2, { hint })
      assert.notEqual(clientPorts[LOST_REQUEST], clientPorts[LOST_REQUEST - 1])
    }

    for (const caller of ['createClient', 'join', 'a live join', 'a source']) {
      it(`gets a new connection from ${caller} after a timeout`, async (t) => {
        const server = await serveFunction(t)
        await assertRecovers(server, start(t, caller, server.url))
      })
    }

    it("gets a new connection through the runtime's proxy after a timeout", async (t) => {
      const server = await serveFunction(t)
      const proxy = await serveProxy(t, { tunnelPort: String(server.port) })
      await assertRecovers(server, start(t, 'join', server.url, { HTTPS_PROXY: proxy.url, NODE_USE_ENV_PROXY: '1' }))
      assert.ok(proxy.requests.length >= new Set(server.clientPorts).size, 'a connection has bypassed the proxy')
    })

    it('gets a renewal on a new connection after a WebSocket has gone silent', async (t) => {
      const { server, url, silence, clientPorts } = await serveFunction(t, { lostRequest: Infinity })
      server.removeAllListeners('upgrade')
      const handshakes = new WebSocketServer({ server })
      let opened = 0
      handshakes.on('connection', (socket) => {
        socket.on('error', () => socket.terminate())
        socket.send(messageOf({ ticket: '1' }), () => opened++)
      })
      const { expireTimeout: renew, hint } = start(t, 'a live join that renews on input', url)
      // Node's first request may use HTTP/2, so only its second could leave a connection for the next.
      for (const round of [1, 2]) {
        await until('a WebSocket', () => opened === round, { hint })
        silence()
        renew()
        await until('the renewal', () => clientPorts.length === round + 1, { hint })
      }
      assert.equal(new Set(clientPorts).size, 3)
    })

    it('gets a WebSocket on a connection of its own', async (t) => {
      const { server, url } = await serveFunction(t)
      const handshake = Promise.race([once(server, 'upgrade'), once(server, 'connect')])
      start(t, 'a live join at its own pace', url)
      const [request] = await soon('the handshake', handshake)
      assert.equal(request.httpVersion, '1.1')
    })
  })
}
