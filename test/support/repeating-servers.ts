import { once } from 'node:events'
import type { RequestListener } from 'node:http'
import { type AddressInfo, createServer } from 'node:net'
import type { TestContext } from 'node:test'
import { serveLoopback } from './loopback.ts'

/** Starts a server that sends each request back, as some servers and proxies do in their errors. Gives its address. */
export async function serveEcho(t: TestContext): Promise<string> {
  const statuses = [500, 401, 302, 200, 400]
  let count = 0
  const echo: RequestListener = ({ headers, url }, response) => {
    const text = JSON.stringify({ message: Object.values(headers).reverse().join(), headers, url })
    const told = { Location: `/?${encodeURIComponent(text)}`, 'Content-Type': 'application/json' }
    response.writeHead(statuses[count++ % statuses.length] ?? 500, told).end(text)
  }
  return (await serveLoopback(t, echo)).url
}

/** A server that speaks the protocol of PostgreSQL, and repeats the password of each user in its refusal. */
export interface Database {
  readonly port: number
  readonly passwords: Map<string, string>
}

/** Starts such a server. Put the passwords into its map. */
export async function serveDatabase(t: TestContext): Promise<Database> {
  const passwords = new Map<string, string>()
  const server = createServer((socket) => {
    socket
      .on('error', () => undefined)
      .once('data', (packet) => {
        const [, user = ''] = /user\0(.+?)\0/.exec(packet.toString()) ?? []
        const fields = Buffer.from(`SFATAL\0C28P01\0Mwrong password ${passwords.get(user)}\0\0`)
        const head = Buffer.from('E....')
        head.writeInt32BE(fields.length + 4, 1)
        socket.end(Buffer.concat([head, fields]))
      })
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close())
  return { port: (server.address() as AddressInfo).port, passwords }
}
