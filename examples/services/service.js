// An HTTP service that calls its peers, and stops without losing a request.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { join } from 'rollcall/client'

const { ROLLCALL_URL: url, ROLLCALL_TOKEN: token, ROLLCALL_HOST: host, PORT: port } = process.env
const ATTEMPTS = 3
const TIMEOUT_MS = 2_000
let peers = []
let turn = 0

/** Calls the peers in turn. One may have just crashed, so it retries at the next: the call must be safe to repeat. */
async function callPeer(path) {
  let failure = new Error('This service has no peer.')
  const first = turn++
  for (let attempt = 0; attempt < Math.min(ATTEMPTS, peers.length); attempt++) {
    const { address } = peers[(first + attempt) % peers.length]
    const hostname = address.host.includes(':') ? `[${address.host}]` : address.host
    try {
      const response = await fetch(`http://${hostname}:${address.port}${path}`, {
        signal: AbortSignal.timeout(TIMEOUT_MS),
      })
      if (response.ok) return await response.text()
      failure = new Error(`${hostname}:${address.port} returned HTTP ${response.status}.`)
    } catch (error) {
      failure = error
    }
  }
  throw failure
}

async function respond(request, response) {
  try {
    response.end(request.url === '/hello' ? `Hello from port ${port}\n` : await callPeer('/hello'))
  } catch (error) {
    response.writeHead(502).end(`${error.message}\n`)
  }
}

// Listen first: the others call this service as soon as it has joined.
const server = createServer((request, response) => void respond(request, response)).listen(port, host)
await once(server, 'listening')

const cluster = await join({
  url,
  token,
  topology: 'web',
  address: { host, port },
  live: true,
  onChange(current) {
    peers = current
    console.log(`${port}: peers [${peers.map(({ address }) => address.port).join(' ')}]`)
  },
})

async function stop() {
  console.log(`${port}: draining`)
  // Keep serving until the others have stopped calling.
  await cluster.drain()
  // Let the running requests finish. Exit explicitly, because a half-open WebSocket would keep the process alive.
  server.close(() => process.exit())
}

// Docker and Kubernetes send SIGTERM. PM2 and Ctrl-C send SIGINT.
for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, () => void stop())
