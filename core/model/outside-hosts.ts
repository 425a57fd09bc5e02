// Finds the nodes that a topology's `hosts` do not allow, and tells their operator what to change.
import { listNames } from '../common/excerpt.ts'
import { type Dialable, type DialTarget, hostOutside, isHostEntry } from './allowlist.ts'
import type { NodeName } from './node-name.ts'

/** A node, and the host in its name or its address that is not allowed. */
export interface OutsideNode {
  readonly node: NodeName
  readonly host: string
}

// Reserved for private networks by RFC 6762, ICANN and RFC 8375.
const PRIVATE_SUFFIX = /\.(local|internal|home\.arpa)$/i
// The host name of a Docker or Podman container is its id. A Deployment's pod ends in two ids without vowels.
const CONTAINER_HOST = /^[\da-f]{12}$|-[b-df-hj-np-tv-xz24-9]{6,10}-[b-df-hj-np-tv-xz24-9]{5}$/
// One address does not tell the size of its subnet, so no range is computed.
const GENERAL_ADVICE = "add your subnet's range under hosts, or for a host name, a wildcard in a domain of your own."

/** The advice for a host that {@link isContainerHost} accepts. */
export const CONTAINER_ADVICE =
  'A node that is named after its container gets a new host at each deploy. Name it after its address, with the naming script: docs/guides/node-names.md.'

/** Those of the nodes that `hosts` does not allow. */
export function findOutside(nodes: readonly DialTarget[], hosts: Dialable['hosts']): OutsideNode[] {
  return nodes.flatMap((each) => {
    const host = hostOutside(each, hosts)
    return host === undefined ? [] : { node: each.node, host }
  })
}

/** Names the nodes, and says how to allow the first of them. The Erlang client and cron.sh say the same. */
export function describeOutsideHosts(all: readonly OutsideNode[]): string {
  const [first, ...others] = all
  const names = listNames(all.map(({ node }) => node))
  const fact = `${names} ${others.length === 0 ? 'is' : 'are'} outside the topology's hosts, and will not be dialled.`
  if (first === undefined) return fact
  if (isContainerHost(first.host)) return `${fact} ${CONTAINER_ADVICE}`
  if (!isPlainHost(first.host)) return fact
  const condition = others.length === 0 ? 'If it is your node' : 'If they are your nodes'
  const entry = hostsEntryFor(first.host)
  const advice = entry === undefined ? GENERAL_ADVICE : `add this line under hosts: - "${entry}"`
  return `${fact} ${condition}, ${advice}`
}

/**
 * The entry for `hosts` that allows a host. A name without a dot, such as a Compose service, is its own entry. Any
 * other name gets a wildcard, because the next deploy may rename it. Undefined for an address or a container's name,
 * and unless the domain is private: under a public one, such as a cloud provider's, a wildcard would allow strangers.
 */
export function hostsEntryFor(host: string): string | undefined {
  if (!isPlainHost(host) || isContainerHost(host)) return undefined
  if (!/[.:]/.test(host)) return host
  return PRIVATE_SUFFIX.test(host) ? `*${host.slice(host.indexOf('.'))}` : undefined
}

/** Whether a host is the generated name of a container or pod, which its successor will not have. */
export function isContainerHost(host: string): boolean {
  return CONTAINER_HOST.test(host)
}

/** Whether a host can be the subject of advice. Whoever registers a node chooses it, so it must not be a pattern. */
export function isPlainHost(host: string): boolean {
  return /^[\w.:-]{1,255}$/.test(host) && isHostEntry(host)
}
