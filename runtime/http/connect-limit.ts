import { isIP, type Socket } from 'node:net'

// The connect timeout. Without it the kernel would retransmit the SYN after 1, 2, 4 and 8 s, and the end of an outage would be noticed late.
const CONNECT_MS = 2_000

/** Destroys a socket that is not connected within `CONNECT_MS` after its name was resolved. */
export function limitConnect(socket: Socket, { hostname }: URL): void {
  const fail = () => socket.destroy(Object.assign(new Error('no connection'), { code: 'ETIMEDOUT' }))
  const begin = () => void socket.setTimeout(CONNECT_MS, fail)
  if (isIP(hostname.replaceAll(/[[\]]/g, '')) === 0) socket.once('lookup', begin)
  else begin()
  socket.once('connect', () => socket.setTimeout(0, fail))
}
