import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { networkInterfaces } from 'node:os'
import { RollcallError } from '../../../core/common/error.ts'
import { parseIpv4 } from '../../../core/model/node-name.ts'
import { DEFAULT_GROUP, type GossipOptions } from '../../../core/sources/gossip.ts'

/** A UDP socket that follows the interfaces of the machine as they come and go. */
export interface GossipChannel {
  /** Opens the socket if it is closed, and joins the group on each new interface. Throws `gossip_bind` or `gossip_interface`. */
  readonly refresh: () => Promise<void>
  /** Sends on every interface. Throws `gossip_unsent` if no interface could send. */
  readonly send: (datagram: Uint8Array) => Promise<void>
  /** Notes that a datagram of this node came back from this address, so the interface receives. */
  readonly noteEcho: (address: string) => void
  /** Closes the socket. The next `refresh` opens another. */
  readonly close: () => void
}

/** Where the channel sends, and what it calls for each datagram that arrives. */
export interface ChannelOptions {
  options: Pick<GossipOptions, 'port' | 'group' | 'interface' | 'bind' | 'ttl' | 'broadcast'>
  receive: (datagram: Uint8Array, from: string) => void
  /** Lists the interfaces of the machine. Tests replace it. @default networkInterfaces of `node:os` */
  interfaces?: typeof networkInterfaces | undefined
}

/** An interface of the machine with an IPv4 address. */
export interface Interface {
  readonly name: string
  readonly address: string
  /** The broadcast address of its network. */
  readonly broadcast: string
}

interface Joined extends Interface {
  readonly to: string
  /** Whether the last datagram has not come back. */
  awaitsEcho: boolean
}

/** Creates a channel. It opens its socket at the first `refresh`. */
export function openChannel({ options, receive, interfaces = networkInterfaces }: ChannelOptions): GossipChannel {
  const { port, bind, ttl, broadcast } = options
  const joined = new Map<string, Joined>()
  let socket: Socket | undefined

  async function open(): Promise<Socket> {
    const opened = createSocket({ type: 'udp4', reuseAddr: true })
    try {
      opened.bind(port, bind)
      socket = opened
      // A socket that is closed meanwhile never emits `listening`.
      await Promise.race([once(opened, 'listening'), once(opened, 'close')])
    } catch (cause) {
      close()
      const { code } = cause as NodeJS.ErrnoException
      const advice =
        code === 'EADDRINUSE'
          ? 'Another program holds the port exclusively. Stop it, or set another port.'
          : 'Check bind, and that this user may open the port.'
      throw new RollcallError('gossip_bind', `Cannot bind UDP port ${port} on ${bind} (${code}). ${advice}`, {
        cause,
      })
    }
    if (socket !== opened) {
      throw new RollcallError('gossip_bind', `Cannot bind UDP port ${port} on ${bind}: the socket was closed.`)
    }
    // An error without a listener would end the process. The next `refresh` opens another socket.
    opened.on('error', close)
    opened.on('message', (datagram, { address }) => receive(datagram, address))
    if (broadcast) opened.setBroadcast(true)
    else {
      opened.setMulticastTTL(ttl)
      // Other nodes on this machine need the datagrams. This node uses them to check that it receives.
      opened.setMulticastLoopback(true)
    }
    return opened
  }

  function close(): void {
    joined.clear()
    const closing = socket
    socket = undefined
    try {
      closing?.close()
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ERR_SOCKET_DGRAM_NOT_RUNNING') throw error
    }
  }

  function leaveGroup(opened: Socket, { name, address, to }: Joined): void {
    joined.delete(name)
    if (broadcast) return
    try {
      opened.dropMembership(to, address)
    } catch {
      // The interface is gone, and the membership with it.
    }
  }

  function joinGroup(opened: Socket, found: Interface, to: string): void {
    if (!broadcast) opened.addMembership(to, found.address)
    joined.set(found.name, { ...found, to, awaitsEcho: false })
  }

  return {
    async refresh() {
      const found = findInterfaces(interfaces(), options.interface)
      const opened = socket ?? (await open())
      for (const known of Array.from(joined.values())) {
        const isThere = found.some(({ name, address }) => name === known.name && address === known.address)
        // If an interface loses its address for a moment, the system ends the membership, although the interface looks unchanged.
        if (!isThere || known.awaitsEcho) leaveGroup(opened, known)
      }
      let failure: unknown
      for (const candidate of found) {
        const { name } = candidate
        if (joined.has(name)) continue
        try {
          joinGroup(opened, candidate, options.group ?? (broadcast ? candidate.broadcast : DEFAULT_GROUP))
        } catch (error) {
          // An interface without multicast, such as a tunnel, is skipped if another one works.
          failure = error
        }
      }
      if (joined.size > 0) return
      // Two interfaces may have swapped addresses. A new socket has no old memberships that prevent a join.
      close()
      throw noInterface(`No network interface can join the multicast group (${String(failure)})`, failure)
    },

    async send(datagram) {
      let failure: unknown
      let sent = 0
      // Send one datagram at a time, because the interface is a setting of the socket.
      for (const target of joined.values()) {
        try {
          if (socket === undefined) break
          if (!broadcast) socket.setMulticastInterface(target.address)
          target.awaitsEcho = true
          await sendOn(socket, datagram, { port, to: target.to })
          sent++
        } catch (error) {
          failure = error
        }
      }
      if (sent > 0) return
      const { code = 'socket closed' } = (failure ?? {}) as NodeJS.ErrnoException
      const tried = [...joined.values()].map(({ name, address, to }) => `${to} from ${name} (${address})`).join(', ')
      const message = `Cannot send gossip to ${tried || 'the group'} (${code}). Check that the network is up and that the firewall allows outbound UDP port ${port}.`
      throw new RollcallError('gossip_unsent', message, { cause: failure })
    },

    noteEcho(address) {
      for (const one of joined.values()) if (one.address === address) one.awaitsEcho = false
    },

    close,
  }
}

/**
 * Finds the interface with the wanted name or address. Without one it gives all interfaces with an IPv4 address, and the loopback
 * only if there is no other. Throws `gossip_interface` if it finds none.
 */
export function findInterfaces(all: ReturnType<typeof networkInterfaces>, wanted?: string): Interface[] {
  const found = Object.entries(all).flatMap(([name, addresses = []]) => {
    const usable = addresses.filter(({ family }) => family === 'IPv4')
    const chosen = usable.find(({ address }) => address === wanted) ?? usable[0]
    if (chosen === undefined) return []
    const { address, netmask, internal } = chosen
    return [{ name, address, internal, broadcast: broadcastOf(address, netmask) }]
  })
  const external = found.filter(({ internal }) => !internal)
  const chosen =
    wanted === undefined
      ? external.length > 0
        ? external
        : found
      : found.filter(({ name, address }) => name === wanted || address === wanted)
  if (chosen.length > 0) return chosen.map(({ name, address, broadcast }) => ({ name, address, broadcast }))
  const known = found.map(({ name, address }) => `${name} (${address})`).join(', ') || 'none'
  throw noInterface(
    `No network interface${wanted === undefined ? '' : ` ${wanted}`} with an IPv4 address (found: ${known})`,
  )
}

function noInterface(problem: string, cause?: unknown): RollcallError {
  const message = `${problem}. Check the interface option, and that the interface is up.`
  return new RollcallError('gossip_interface', message, { cause })
}

function broadcastOf(address: string, netmask: string): string {
  const mask = parseIpv4(netmask) ?? []
  return (parseIpv4(address) ?? []).map((byte, index) => byte | (255 - (mask[index] ?? 255))).join('.')
}

async function sendOn(socket: Socket, datagram: Uint8Array, { port, to }: { port: number; to: string }): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const settle = (error: Error | null) => (error === null ? resolve() : reject(error))
  // If the socket closes, it does not call back for a datagram that it has not begun to send.
  const giveUp = () => reject(Object.assign(new Error('closed'), { code: 'ECANCELED' }))
  socket.once('close', giveUp)
  try {
    socket.send(datagram, port, to, settle)
    await promise
  } finally {
    socket.off('close', giveUp)
  }
}
