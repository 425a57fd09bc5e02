import type { Member } from '../../core/model/member.ts'

/** A service that is up, as a source with `port` lists it. */
export function serviceAt(host: string, port: number): Member {
  return { node: `service-${port}@${host}`, status: 'up', address: { host, port } }
}
