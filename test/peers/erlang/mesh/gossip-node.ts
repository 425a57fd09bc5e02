import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { createAgent } from '../../../../agent/agent.ts'
import type { Distribution } from '../../../../agent/distributions/distribution.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { RollcallError } from '../../../../core/common/error.ts'
import { hostOf, type NodeName } from '../../../../core/model/node-name.ts'
import type { Log } from '../../../../runtime/log.ts'

// A node in its own process: an agent that uses gossip, and a mesh of plain TCP connections. It prints events as JSON lines, and ends with
// its stdin.

const PORT = 7_000
const PING_MS = 100

/** A mesh of TCP connections. Each is closed when no data has arrived on it for `deadMs`. */
async function createTcpMesh(self: NodeName, deadMs: number): Promise<Distribution> {
  // Two nodes that dial each other at the same time have two sockets. Both stay, because each node could choose a different one to close.
  const links = new Map<Socket, NodeName>()

  function keep(node: NodeName, socket: Socket): void {
    links.set(socket, node)
    let heardAt = performance.now()
    const pinging = setInterval(() => {
      if (performance.now() - heardAt > deadMs) socket.destroy()
      else socket.write('\n')
    }, PING_MS)
    socket.on('data', () => (heardAt = performance.now()))
    socket.on('close', () => {
      clearInterval(pinging)
      links.delete(socket)
    })
  }

  const server = createServer((socket) => {
    socket.on('error', () => socket.destroy())
    const lines = createInterface(socket)
    // The interface emits the socket's errors again. Without a listener, a reset connection would end the process.
    lines.on('error', () => socket.destroy())
    lines.once('line', (node) => keep(node, socket))
  }).listen(PORT)
  await once(server, 'listening')

  return {
    self,
    list: async () => [...new Set(links.values())],
    async connect(node, { signal }) {
      const socket = connect(PORT, hostOf(node))
      socket.on('error', () => socket.destroy())
      const abort = () => socket.destroy()
      signal.addEventListener('abort', abort, { once: true })
      try {
        await once(socket, 'connect', { signal })
      } catch (cause) {
        throw new RollcallError('unreachable', `[test] expected ${node} to answer, got ${String(cause)}`, { cause })
      } finally {
        signal.removeEventListener('abort', abort)
      }
      socket.write(`${self}\n`)
      keep(node, socket)
    },
    async disconnect(node) {
      for (const [socket, other] of links) if (other === node) socket.destroy()
    },
    async leave() {
      for (const socket of links.keys()) socket.destroy()
    },
    async close() {
      server.close()
      for (const socket of links.keys()) socket.destroy()
    },
  }
}

function print(line: object): void {
  process.stdout.write(`${JSON.stringify({ at: Date.now(), ...line })}\n`)
}

const [self = '', gossip = '{}', policy = '{}', deadMs = 'Infinity'] = process.argv.slice(2)
const raw = {
  node: self,
  topologies: { web: { interval: '250ms', sources: [{ gossip: JSON.parse(gossip) }], policy: JSON.parse(policy) } },
}
const warn = (fields: object, message: string) => print({ ...fields, type: 'warning', message })
const log: Log = { debug: () => undefined, info: () => undefined, warn, error: warn }
const distribution = await createTcpMesh(self, Number(deadMs))
const agent = createAgent(parseConfig(raw, { file: 'test', env: {} }), { log, distribution })
agent.on('*', ({ type, node }) => print({ type, node }))
print({ type: 'starting' })
await agent.start()
for await (const line of createInterface(process.stdin)) if (line === 'leave') await agent.leave()
await agent.stop()
