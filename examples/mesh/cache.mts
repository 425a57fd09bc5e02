// A replicated cache, whose services an agent keeps connected over TCP. docs/guides/javascript-mesh.md runs it.
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { createAgent, type Distribution } from 'rollcall/agent'
import { parseConfig } from 'rollcall/core'

const { ROLLCALL_URL: url, ROLLCALL_TOKEN: token, ROLLCALL_HOST: host, PORT: port } = process.env
if (!url || !host || !port) throw new Error('Set ROLLCALL_URL, ROLLCALL_HOST and PORT.')

const cache = new Map<string, string>()
const peers = new Map<string, Socket>() // dialled by this service, to receive writes
const subscribers = new Set<Socket>() // accepted by this service, to send writes
const keepAlive = { keepAlive: true, keepAliveInitialDelay: 5_000 } // detects a dead host
const send = (socket: Socket, entry: [string, string]) => socket.write(`${JSON.stringify(entry)}\n`)

async function receive(socket: Socket) {
  for await (const line of createInterface(socket)) {
    const entry: unknown = JSON.parse(line)
    if (Array.isArray(entry)) cache.set(String(entry[0]), String(entry[1]))
  }
}

const server = createServer(keepAlive, (socket) => {
  subscribers.add(socket)
  socket.on('close', () => subscribers.delete(socket))
  socket.on('error', () => socket.destroy())
  socket.resume() // discards whatever the caller sends
  for (const entry of cache) send(socket, entry)
})
await once(server.listen(Number(port), host), 'listening')

const distribution: Distribution = {
  self: `cache-${port}@${host}`,
  address: { host, port: Number(port) },
  isNode: true, // makes agent.stop() deregister this service and call leave()
  list: async () => [...peers.keys()],
  async connect(node, { address, signal }) {
    if (!address) throw new Error(`${node} registered without an address.`)
    const socket = connect({ ...address, ...keepAlive })
    socket.on('error', () => socket.destroy())
    receive(socket).catch(() => socket.destroy())
    await once(socket, 'connect', { signal }).catch((error: unknown) => {
      socket.destroy()
      throw error
    })
    peers.set(node, socket)
    socket.on('close', () => peers.delete(node))
  },
  disconnect: async (node) => void peers.get(node)?.destroy(),
  leave: async () => peers.forEach((socket) => socket.destroy()),
  async close() {
    server.close()
    for (const socket of subscribers) socket.destroy()
  },
}

const web = { sources: [{ function: { url, token, register: true } }] }
const config = parseConfig({ topologies: { web } }, { file: 'cache.mts', env: {} })
const agent = createAgent(config, { distribution })
await agent.start()

// Stands in for your app: "key value" writes, and every line prints the state.
createInterface(process.stdin).on('line', (line) => {
  const [key, value] = line.split(' ')
  if (key && value) {
    cache.set(key, value)
    for (const socket of subscribers) send(socket, [key, value])
  }
  console.log(JSON.stringify({ peers: [...peers.keys()], cache: Object.fromEntries(cache) }))
})
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => agent.stop().then(() => process.exit()))
