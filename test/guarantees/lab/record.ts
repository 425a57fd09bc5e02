// Reads what the nodes have recorded (recorder.erl).
import type { Peer } from '../../peers/erlang/erlang.ts'
import { hostOf } from './site.ts'

/** One connection, as one of its ends saw it. `until` is Infinity while it lasts. */
export interface Connection {
  readonly host: number
  readonly peer: number
  readonly since: number
  readonly wasAtStart: boolean
  until: number
}

/** A time in which a scenario has broken the connections between two groups of hosts. */
export interface Fault {
  readonly sides: readonly [readonly number[], readonly number[]]
  readonly since: number
  until: number
}

export function connectionsOf({ node, output }: Peer): Connection[] {
  const connections: Connection[] = []
  for (const [, change, name, at] of output().matchAll(/^recorder (\w+) (\S+) (\d+)$/gm)) {
    const peer = hostOf(name)
    const open = connections.find((each) => each.peer === peer && each.until === Infinity)
    if (change === 'nodedown' && open) open.until = Number(at)
    if (change === 'nodedown' || open) continue
    const wasAtStart = change === 'at_start'
    connections.push({ host: hostOf(node), peer, since: Number(at), until: Infinity, wasAtStart })
  }
  return connections
}

/** The hosts that a node is connected to, in order. */
export function peersOf(node: Peer): number[] {
  const open = connectionsOf(node).filter(({ until }) => until === Infinity)
  return open.map(({ peer }) => peer).toSorted((a, b) => a - b)
}

/** The connections that have ended although no fault touched them. Each is taken from its end with the lower number. */
export function healthyLosses(nodes: readonly Peer[], faults: readonly Fault[]): Connection[] {
  const ended = nodes.flatMap(connectionsOf).filter(({ host, peer, until }) => host < peer && until < Infinity)
  return ended.filter((connection) => !faults.some((fault) => touches(fault, connection)))
}

function touches(fault: Fault, { host, peer, since, until }: Connection): boolean {
  const [some, others] = fault.sides
  const isAcross = (some.includes(host) && others.includes(peer)) || (some.includes(peer) && others.includes(host))
  return isAcross && since <= fault.until && fault.since <= until
}
