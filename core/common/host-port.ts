/** A TCP or UDP address. `host` is a host name, or an IP address without brackets. */
export interface HostPort {
  host: string
  port: number
}

/** Writes an address as `host:port`, with an IPv6 host in brackets. */
export function formatHostPort({ host, port }: HostPort): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}
