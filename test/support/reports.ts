// The reports that the nodes of a made-up cluster would send.
import { type HealthReport, MAX_MISSING } from '../../core/health/report.ts'

/** Why `from` is not connected to `to`, or undefined if it is. */
export type Wiring = (from: string, to: string) => { code?: string; unexpected?: boolean } | undefined

export const WHOLE: Wiring = () => undefined

/** Names that sort in the order of their numbers. */
export function nodesOf(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `app@n${String(index + 1).padStart(String(count).length, '0')}`)
}

/** Nodes in different groups are not connected. All nodes that are in no group form one more. */
export function apart(groups: readonly (readonly string[])[], why: ReturnType<Wiring>): Wiring {
  const groupOf = new Map(groups.flatMap((nodes, index) => nodes.map((node) => [node, index])))
  return (from, to) => (groupOf.get(from) === groupOf.get(to) ? undefined : why)
}

/** The report of a node that expects these peers, which are sorted. */
export function reportOf(self: string, nodes: readonly string[], wiring: Wiring = WHOLE): HealthReport {
  const peers = nodes.filter((node) => node !== self)
  const connected = peers.filter((node) => !wiring(self, node))
  const missing = peers.flatMap((node) => (wiring(self, node) ? { node, ...wiring(self, node) } : []))
  return {
    version: '1.2.3',
    connected: connected.length,
    expected: peers.length,
    missing: missing.slice(0, MAX_MISSING),
    firstPeer: connected[0],
  }
}
