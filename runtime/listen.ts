import type { Server } from 'node:net'
import { RollcallError } from '../core/common/error.ts'
import { formatHostPort, type HostPort } from '../core/common/host-port.ts'

/** Starts to listen. Throws `port_in_use` or `listen`, with advice that names the setting of the host or the port. */
export function listenOn(server: Server, address: HostPort, settings: Record<keyof HostPort, string>): Promise<void> {
  const otherPort = `set another port in ${settings.port}.`
  const adviceByCode: Readonly<Record<string, string>> = {
    EADDRINUSE: `Stop the program that uses the port, or ${otherPort}`,
    EACCES: `A port below 1024 needs a privilege. Grant CAP_NET_BIND_SERVICE, or ${otherPort}`,
  }
  return new Promise((resolve, reject) => {
    server.once('error', (cause: NodeJS.ErrnoException) => {
      const advice = adviceByCode[cause.code ?? ''] ?? `Set ${settings.host} to an address of this machine.`
      const message = `Cannot listen on ${formatHostPort(address)} (${cause.code}). ${advice}`
      reject(new RollcallError(cause.code === 'EADDRINUSE' ? 'port_in_use' : 'listen', message, { cause }))
    })
    // Without a host, Node listens on `::` too, but falls back to 0.0.0.0 if the kernel has no IPv6.
    server.listen(address.port, address.host === '::' ? undefined : address.host, resolve)
  })
}
