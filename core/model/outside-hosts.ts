// Finds the nodes that a topology's `hosts` do not allow, and tells their operator what to add.
import { listNames } from '../common/excerpt.ts'
import { type Dialable, type DialTarget, hostOutside, isHostEntry } from './allowlist.ts'
import type { NodeName } from './node-name.ts'

/** A node, and the host in its name or its address that is not allowed. */
export interface OutsideNode {
  readonly node: NodeName
  readonly host: string
}

/** Those of the nodes that `hosts` does not allow. */
export function findOutside(nodes: readonly DialTarget[], hosts: Dialable['hosts']): OutsideNode[] {
  return nodes.flatMap((each) => {
    const host = hostOutside(each, hosts)
    return host === undefined ? [] : { node: each.node, host }
  })
}

/** Names the nodes, and the line that would allow the first of them. The Erlang client and cron.sh say the same. */
export function describeOutsideHosts(all: readonly OutsideNode[]): string {
  const [first, ...others] = all
  const names = listNames(all.map(({ node }) => node))
  const fact = `${names} ${others.length === 0 ? 'is' : 'are'} outside the topology's hosts, and will not be dialled.`
  if (first === undefined || !isPlainHost(first.host)) return fact
  const advice =
    others.length === 0
      ? 'If it is your node, add this line under hosts'
      : 'If they are your nodes, add a line for each under hosts, such as'
  return `${fact} ${advice}: - "${first.host}"`
}

/** Whether a host can be suggested for `hosts`. Whoever registers a node chooses it, so it must not be a pattern. */
export function isPlainHost(host: string): boolean {
  return /^[\w.:-]{1,255}$/.test(host) && isHostEntry(host)
}
