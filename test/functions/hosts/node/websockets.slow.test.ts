import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { it } from 'node:test'
import { WebSocket } from 'ws'
import { parseConfig } from '../../../../core/index.ts'
import { createSockets } from '../../../../functions/live/sockets.ts'
import { createReloadableApp } from '../../../../functions/hosts/node/reloadable-app.ts'
import { serveWebSockets } from '../../../../functions/hosts/node/websockets.ts'
import { createSqliteStores } from '../../../../functions/stores/sqlite.ts'
import { createMemoryLog } from '../../../support/scripted.ts'

const MIB = 1024 * 1024

for (const [kind, push] of Object.entries({ text: 'x'.repeat(MIB), 'shared bytes': Buffer.alloc(MIB, 'x') })) {
  it(`a socket is closed once its member has left 8 MiB of ${kind} unread`, async (t) => {
    const sockets = createSockets(assert.fail)
    const holder = { topology: 'web', node: 'a@h', id: '1', ttlMs: Infinity }
    const app = {
      fetch: (_, { acceptSocket }) => acceptSocket((socket) => sockets.open(socket, holder, { changes: '' })),
    }
    const server = createServer().listen(0, '127.0.0.1')
    t.after(() => server.close())
    serveWebSockets(server, () => ({ app, sockets }), createMemoryLog())
    await once(server, 'listening')
    const member = new WebSocket(`ws://127.0.0.1:${server.address().port}`)
    t.after(() => member.terminate())
    await once(member, 'message')
    member.pause()

    // Nothing is flushed within one turn, except into the kernel's buffers.
    let sent = 0
    for (; sockets.count('web') > 0 && sent < 64; sent++) sockets.push('web', push)
    assert.ok(sent > 8 && sent < 64, `closed after ${sent} MiB`)
  })
}

it('serve pushes at a higher rate than a Durable Object', (t) => {
  const topologies = { web: { sources: [{ registry: { store: 'memory' } }] } }
  const parts = { host: '127.0.0.1', log: createMemoryLog(), sqlite: createSqliteStores() }
  const app = createReloadableApp(parseConfig({ topologies, auth: 'none' }), parts)
  t.after(app.close)
  assert.deepEqual([app.current().sockets.pushesPerSecond, createSockets(assert.fail).pushesPerSecond], [20_000, 2_000])
})
