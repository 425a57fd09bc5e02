import { once } from 'node:events'
import { connect, type Socket } from 'node:net'

// `node fleet-peer.ts URL COUNT` holds COUNT connections to a function. Each of them waits for a change as an agent does, again and again.
// The program prints `ready` when all have a list and wait, and `known ETAG MS` when the last one has the list with this ETag, with MS since
// the epoch. It uses bare sockets and does not read the lists: real agents do that on their own machines.
const [address = '', count = '0'] = process.argv.slice(2)
const { host, hostname, port, pathname } = new URL(address)
const AGENTS = Number(count)
const AT_ONCE = 200
// One address of the loopback network has some 28,000 ports.
const PER_ADDRESS = 5_000
const holders = new Map<string, number>()

const WAIT_MS = 25_000

function requestAfter(etag: string, waits: number): string {
  const lines = [`host: ${host}`, 'accept: application/json', 'accept-encoding: gzip, deflate']
  if (etag !== '') lines.push(`if-none-match: ${etag}`)
  // As in agent/plugins/function/source.ts: the first wait brings agents that started together apart.
  const share = waits === 0 ? Math.random() : 0.8 + 0.2 * Math.random()
  const query = etag === '' ? '' : `?wait=${Math.ceil(WAIT_MS * share)}ms`
  return `GET ${pathname}${query} HTTP/1.1\r\n${lines.join('\r\n')}\r\n\r\n`
}

function follow(socket: Socket): Promise<void> {
  const { promise: first, resolve } = Promise.withResolvers<void>()
  let [etag, head, missing, waits] = ['', '', 0, 0]
  socket.on('close', () => fail('expected the connection to be kept, got it closed'))
  socket.on('data', (chunk: Buffer) => {
    if (missing === 0) {
      head += chunk.toString('latin1', 0, 4_096)
      const end = head.indexOf('\r\n\r\n')
      if (end < 0) return
      const [, length = '0'] = /\r\ncontent-length: (\d+)/i.exec(head) ?? []
      missing = end + 4 + Number(length) - (head.length - Math.min(chunk.length, 4_096))
    }
    missing -= chunk.length
    if (missing > 0) return
    note()
    socket.write(requestAfter(etag, waits++))
    resolve()
  })

  function note(): void {
    const [, status = ''] = /^HTTP\/1.1 (\d+)/.exec(head) ?? []
    const [, got = ''] = /\r\netag: (.*)\r\n/i.exec(head) ?? []
    if (status !== '200' && status !== '304') fail(`expected a list, got ${head}`)
    ;[head, missing] = ['', 0]
    if (got === etag) return
    etag = got
    const held = (holders.get(etag) ?? 0) + 1
    holders.set(etag, held)
    if (held === AGENTS) process.stdout.write(`known ${etag} ${performance.timeOrigin + performance.now()}\n`)
  }

  socket.write(requestAfter('', 0))
  return first
}

function fail(message: string): never {
  process.stdout.write(`failed ${message}\n`)
  process.exit(1)
}

for (let from = 0; from < AGENTS; from += AT_ONCE) {
  const opened = Array.from({ length: Math.min(AT_ONCE, AGENTS - from) }, async (_, index) => {
    const localAddress = `127.0.0.${2 + Math.floor((from + index) / PER_ADDRESS)}`
    const socket = connect({ host: hostname, port: Number(port), localAddress, noDelay: true })
    await once(socket, 'connect')
    await follow(socket)
  })
  await Promise.all(opened)
}
process.stdout.write('ready\n')
