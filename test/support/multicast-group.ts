import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import type { TestContext } from 'node:test'
import { DEFAULT_GROUP } from '../../core/sources/gossip.ts'
import { freePort } from './free-ports.ts'

/** A socket in the multicast group on the loopback, which plays the other nodes. */
export interface MulticastGroup {
  readonly port: number
  /** All received datagrams, including its own. */
  readonly received: Buffer[]
  send(datagram: Uint8Array): Promise<void>
  /** Resolves when it has received so many datagrams. */
  receive(count?: number): Promise<void>
}

const LOOPBACK = '127.0.0.1'

/** Joins the group on a free port, or on the given one, until the test ends. */
export async function joinGroup(t: TestContext, wanted?: number): Promise<MulticastGroup> {
  const socket: Socket = createSocket({ type: 'udp4', reuseAddr: true })
  t.after(() => socket.close())
  // With reuseAddr, the system could choose a port that the group of another test has.
  socket.bind(wanted ?? (await freePort()))
  await once(socket, 'listening')
  const { port } = socket.address()
  socket.addMembership(DEFAULT_GROUP, LOOPBACK)
  socket.setMulticastInterface(LOOPBACK)
  const received: Buffer[] = []
  socket.on('message', (datagram) => {
    received.push(datagram)
    socket.emit('received')
  })
  return {
    port,
    received,
    async send(datagram) {
      await new Promise<void>((resolve, reject) => {
        socket.send(datagram, port, DEFAULT_GROUP, (error) => (error === null ? resolve() : reject(error)))
      })
    },
    async receive(count = 1) {
      while (received.length < count) await once(socket, 'received')
    },
  }
}
