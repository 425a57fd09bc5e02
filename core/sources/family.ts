// Chooses between IPv4 and IPv6. An Erlang node speaks only one of the two, so a dual-stack host must be named by its address in the local
// node's family.
import { hostOf, type NodeName, parseIpv4, parseIpv6 } from '../model/node-name.ts'

/** An IP family. */
export type Family = 4 | 6

/**
 * Returns the IP family of a host in a node name. The host is an address, or its first label is one with dashes, as in a pod's DNS name.
 */
export function familyOf(host: string): Family | undefined {
  if (parseIpv4(host) !== undefined) return 4
  if (parseIpv6(host) !== undefined) return 6
  const [first = ''] = host.split('.', 1)
  if (parseIpv4(first.replaceAll('-', '.')) !== undefined) return 4
  return parseIpv6(first.replaceAll('-', ':')) === undefined ? undefined : 6
}

/** Returns the IP family of the local node's name. Nodes of the other family cannot connect to it. */
export function ownFamily(self: NodeName | undefined): Family | undefined {
  return self === undefined ? undefined : familyOf(hostOf(self))
}

/** Chooses among the addresses of one host: the first one of this family, else the first one. */
export function addressFor<Address>(family: Family | undefined, addresses: readonly Address[]): Address | undefined {
  // An address may have a prefix length: 10.0.0.5/24.
  const isFit = (address: Address) => familyOf(String(address).replace(/\/\d+$/, '')) === family
  return (family && addresses.find(isFit)) ?? addresses[0]
}
