import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { getRequestListener } from '@hono/node-server'
import { temporaryDirectory } from './cli-process.ts'
import type { Host } from './namespaces.ts'

const RELAY = `const net = require('node:net')
const [path, port] = process.argv.slice(1)
net.createServer((outer) => {
  const inner = net.connect(path)
  outer.on('error', () => inner.destroy()).pipe(inner).on('error', () => outer.destroy()).pipe(outer)
}).listen(Number(port), () => console.log('listening'))`

/** Serves HTTP on a host's network with a handler of this process. A Unix socket crosses the namespaces. */
export async function relayInto(t: TestContext, { enter: [program, ...enter] }: Host, { port, fetch }): Promise<void> {
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  const path = join(directory.path, 'relay.sock')

  async function forward(request: Request): Promise<Response> {
    const { pathname, search } = new URL(request.url)
    const body = await request.arrayBuffer()
    const headers = [...request.headers].filter(([name]) => name !== 'host')
    return await fetch(pathname + search, { method: request.method, headers, ...(body.byteLength > 0 && { body }) })
  }

  const listener = getRequestListener(forward, { overrideGlobalObjects: false })
  const server = createServer((request, response) => void listener(request, response)).listen(path)
  await once(server, 'listening')
  const relay = spawn(program, [...enter, process.execPath, '-e', RELAY, path, String(port)])
  t.after(() => {
    relay.kill()
    server.close().closeAllConnections()
  })
  await once(relay.stdout, 'data')
}
