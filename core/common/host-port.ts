/** A TCP or UDP address. `host` is a host name, or an IP address without brackets. */
export interface HostPort {
  host: string
  port: number
}
