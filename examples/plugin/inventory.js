// The service that the plugin talks to, kept in memory.
//   PUT /nodes/NAME           takes { status }
//   GET /nodes?version&wait   responds when the list has another version, or after `wait` ms
import { EventEmitter, once } from 'node:events'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'

/** Starts the inventory on a free port. */
export async function startInventory() {
  const statuses = new Map()
  const changes = new EventEmitter()
  let version = 0

  function set(node, status) {
    if (statuses.get(node) === status) return
    statuses.set(node, status)
    version++
    changes.emit('change')
  }

  async function handle(request, response) {
    const { pathname, searchParams } = new URL(request.url, 'http://inventory')
    if (request.method === 'PUT') {
      set(decodeURIComponent(pathname.slice('/nodes/'.length)), (await json(request)).status)
      return response.writeHead(204).end()
    }
    const respond = () => {
      const nodes = [...statuses].map(([node, status]) => ({ node, status }))
      if (!response.writableEnded) response.end(JSON.stringify({ version, nodes }))
    }
    if (Number(searchParams.get('version')) !== version) return respond()
    const timer = setTimeout(respond, Number(searchParams.get('wait')))
    changes.once('change', respond)
    return response.once('close', () => {
      clearTimeout(timer)
      changes.off('change', respond)
    })
  }

  const server = createServer((request, response) => {
    handle(request, response).catch((error) => response.writeHead(400).end(error.message))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { url: `http://127.0.0.1:${server.address().port}`, set, close: () => server.close().closeAllConnections() }
}
