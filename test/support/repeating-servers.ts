import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { type AddressInfo, createServer } from 'node:net'
import { text } from 'node:stream/consumers'
import type { TestContext } from 'node:test'
import { serveLoopback } from './loopback.ts'

/** The bodies in which a server may repeat a request. Each has the text where some source expects something else. */
const BODIES: Readonly<Record<string, (text: string) => string>> = {
  'plain text': (text) => text,
  'a JSON string': (text) => JSON.stringify(text),
  'an error document': (text) =>
    JSON.stringify({ code: 'refused', detail: text, message: text, items: text, kind: text }),
  'a map with the text as key': (text) => JSON.stringify({ [text]: 1 }),
  'a list of strings': (text) => JSON.stringify([text]),
  'a list of invalid entries': (text) => JSON.stringify([{ name: text, Node: { Address: text }, Service: {} }]),
  'a list with one valid entry': (text) => JSON.stringify([{ name: 'app@10.0.0.1' }, { name: text }]),
  'truncated JSON': (text) => JSON.stringify({ message: text }).slice(0, -2),
}

/** The ways in which a server can fail, each with the text of the request. */
export const FAILURES: Readonly<Record<string, (text: string, response: ServerResponse) => void>> = {
  ...Object.fromEntries(
    [200, 401, 500].flatMap((status) =>
      Object.entries(BODIES).map(([name, bodyOf]) => [
        `HTTP ${status} with ${name}`,
        (text, response) => response.writeHead(status, { 'Content-Type': 'application/json' }).end(bodyOf(text)),
      ]),
    ),
  ),
  'a redirect': (text, response) => response.writeHead(302, { Location: `/${encodeURIComponent(text)}` }).end(),
  'a closed connection': (text, response) => response.writeHead(200).write(text, () => response.destroy()),
  'another protocol': (text, { socket }) => socket?.end(`ERROR ${text}\r\n`),
}

/**
 * Starts a server that repeats the secrets of each request, as some servers and proxies do in their errors. It fails in the given way, or else in
 * each way in turn. Gives its address.
 */
export async function serveEcho(t: TestContext, failure?: string): Promise<string> {
  const failures = failure === undefined ? Object.values(FAILURES) : [FAILURES[failure]]
  let count = 0
  async function echo(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { authorization, 'x-key': key, 'x-consul-token': token } = request.headers
    const parameters = new URLSearchParams(`${request.url?.split('?')[1] ?? ''}&${await text(request)}`)
    const secrets = [authorization, key, token, parameters.get('key'), parameters.get('client_secret')]
    failures[count++ % failures.length](`invalid key ${secrets.filter(Boolean).join(' ')}`, response)
  }
  return (await serveLoopback(t, (request, response) => void echo(request, response))).url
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
