// A transport of plain TCP sockets. Each side of a connection sends its name on one line. Nothing is authenticated.
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import type { NodeName } from 'rollcall/core'
import type { Transport } from './loop.ts'

const MAX_GREETING = 256

/** Listens on a port of the loopback interface. */
export async function listen(self: NodeName, port: number): Promise<Transport> {
  // Two nodes that dial each other at the same time have two sockets.
  const peers = new Map<Socket, NodeName>()
  const listeners: (() => void)[] = []
  const notify = () => listeners.forEach((listener) => listener())

  /** Exchanges the names. Rejects if the socket closes first. */
  function greet(socket: Socket): Promise<NodeName> {
    const { promise, resolve, reject } = Promise.withResolvers<NodeName>()
    let greeting = ''
    socket.setEncoding('utf8').write(`${self}\n`)
    socket.on('data', (text: string) => {
      if (peers.has(socket)) return
      greeting += text
      if (greeting.length > MAX_GREETING) socket.destroy()
      if (socket.destroyed || !greeting.endsWith('\n')) return
      peers.set(socket, greeting.trim())
      resolve(greeting.trim())
      notify()
    })
    socket.on('error', reject)
    socket.on('close', () => {
      reject(new Error('the connection closed'))
      if (peers.delete(socket)) notify()
    })
    return promise
  }

  const server = createServer((socket) => void greet(socket).catch(() => socket.destroy()))
  await once(server.listen(port, '127.0.0.1'), 'listening')

  return {
    list: () => [...new Set(peers.values())],
    onChange: (listener) => void listeners.push(listener),

    async connect(node, address, timeoutMs) {
      if (address === undefined) throw new Error('it has no address')
      const socket = connect(address)
      const timer = setTimeout(() => socket.destroy(new Error('timed out')), timeoutMs)
      const name = await greet(socket).finally(() => clearTimeout(timer))
      if (name === node) return
      socket.destroy()
      throw new Error(`${name} listens on its port`)
    },

    disconnect(node) {
      for (const [socket, name] of peers) if (name === node) socket.destroy()
    },
  }
}
