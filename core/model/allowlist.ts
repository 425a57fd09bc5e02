// Restricts which nodes may be dialled, whatever the sources list. A dialled host receives a digest of the cookie, so a compromised source must
// not be able to point the agent at arbitrary hosts.
import type { Member, Observation } from './member.ts'
import { hostOf, isErlangName, isNodeName, isShellSafe, type NodeName, parseIpv4, parseIpv6 } from './node-name.ts'
import { matches } from '../common/glob.ts'

/** Which node names a distribution accepts: Erlang node names, or names that a shell does not evaluate. */
export type NameRule = 'erlang' | 'shell-safe'

/** Which nodes may be dialled, whatever a source lists. */
export interface Dialable {
  /** IP addresses, CIDR ranges, and host names in which the wildcard `*` matches within one label. @default every host */
  readonly hosts?: readonly string[] | undefined
  /** Node names, with `*` wildcards. @default every name */
  readonly allow?: readonly string[] | undefined
  /** Which names the caller's distribution accepts. @default every node name */
  readonly names?: NameRule | undefined
}

/** The same, for a caller that makes many plans from one list. */
export interface CheckedDialable extends Dialable {
  /** The result of {@link nodesInside} for that list. The hosts in these names are not matched again. */
  readonly inside?: ReadonlySet<NodeName> | undefined
}

/** A node, and the address that is dialled instead of the host in its name. */
export interface DialTarget {
  readonly node: NodeName
  readonly address?: Member['address']
}

/** The leading bits that the addresses of a range share, and how many bits each address has. */
interface AddressRange {
  readonly prefix: string
  readonly width: number
}

/** The private, carrier-grade NAT, unique local and loopback ranges. No range matches the name localhost. */
export const PRIVATE_HOSTS: readonly string[] = [
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
  'fc00::/7',
  '127.0.0.0/8',
  '::1',
  'localhost',
]

// Each plan checks every member against every entry of `hosts`, so an entry is parsed only once.
const ranges = new Map<string, AddressRange | undefined>()

/** Why a node may not be dialled; undefined if it may. A listed address is dialled instead of the host in the name, so both must be allowed. */
export function whyNotDialable({ node, address }: DialTarget, rules: CheckedDialable): string | undefined {
  const { hosts, allow, names, inside } = rules
  if (names === 'erlang' && !isErlangName(node)) return 'not an Erlang node name: it has a port or a special character'
  if (names === 'shell-safe' && !isShellSafe(node)) return 'unsafe as a program argument'
  if (allow?.some((pattern) => matches(pattern, node)) === false) return 'outside allow'
  if (address === undefined && inside?.has(node)) return undefined
  return hostOutside({ node, address }, hosts) === undefined ? undefined : 'outside hosts'
}

/** The members whose names have a host that `hosts` allows. */
export function nodesInside(members: readonly Member[], hosts: Dialable['hosts']): Set<NodeName> {
  return new Set(members.map(({ node }) => node).filter((node) => hostOutside({ node }, hosts) === undefined))
}

/** The host in a node's name, or else in its address, that `hosts` does not allow. Undefined if there is none. */
export function hostOutside({ node, address }: DialTarget, hosts: Dialable['hosts']): string | undefined {
  if (hosts === undefined) return undefined
  if (!allows(hosts, hostOf(node))) return hostOf(node)
  return address && !allows(hosts, address.host) ? address.host : undefined
}

/**
 * Marks the nodes of an observation that may not be dialled. Each gets an invalid name that includes the reason, so the plan skips and reports
 * it. The local node is always kept.
 */
export function withDialable<Given extends Observation>(
  observation: Given,
  rules: CheckedDialable,
  { self, isController = false }: { readonly self: NodeName; readonly isController?: boolean | undefined },
): Given {
  const { members, updates } = observation
  if (!(rules.hosts ?? rules.allow ?? rules.names ?? isController)) return observation
  const check = (member: Member): Member => {
    const isSelf = member?.node === self
    if (!isNodeName(member?.node) || (isSelf && !isController)) return member
    const why = isSelf ? 'the name of this controller' : whyNotDialable(member, rules)
    return why === undefined ? member : { ...member, node: `${member.node} (${why})` }
  }
  return {
    ...observation,
    ...(members && { members: members.map(check) }),
    ...(updates && { updates: updates.map(({ at, member }) => ({ at, member: check(member) })) }),
  }
}

/** Whether `entry` is valid in `hosts`: an IP address, a CIDR range, or a host name whose last label starts with a letter. */
export function isHostEntry(entry: string): boolean {
  const [address = ''] = entry.split('/')
  const bits = bitsOf(address)
  if (bits === undefined) return /^([\w*-]+\.)*[a-z][\w*-]*$/i.test(entry)
  const length = entry.slice(address.length + 1)
  return entry === address || (/^\d+$/.test(length) && Number(length) <= bits.length)
}

/** Whether `hosts` allows an IP address or a host name. */
export function allows(hosts: readonly string[], host: string): boolean {
  // This is the fast way for a long list of single hosts. A range is not a host.
  if (hosts.includes(host) && !host.includes('/')) return true
  const bits = bitsOf(host)
  return hosts.some((entry) => {
    const range = rangeOf(entry)
    // A host name never matches a CIDR range: whoever controls its DNS record chooses its address.
    if (range === undefined) return bits === undefined && matchesName(entry, host)
    return bits?.length === range.width && bits.startsWith(range.prefix)
  })
}

/** Undefined for a host name. */
function rangeOf(entry: string): AddressRange | undefined {
  if (!ranges.has(entry)) {
    const [address = '', length = 128] = entry.split('/')
    const bits = bitsOf(address)
    ranges.set(entry, bits === undefined ? undefined : { prefix: bits.slice(0, Number(length)), width: bits.length })
  }
  return ranges.get(entry)
}

function matchesName(entry: string, host: string): boolean {
  const [labels, patterns] = [host, entry].map((name) => name.toLowerCase().split('.')) as [string[], string[]]
  return labels.length === patterns.length && patterns.every((pattern, index) => matches(pattern, labels[index] ?? ''))
}

/** Returns an address as 32 or 128 binary digits. An IPv4-mapped IPv6 address is the IPv4 address. Undefined for anything else. */
function bitsOf(host: string): string | undefined {
  const quad = parseIpv4(host)
  const groups = quad ? undefined : parseIpv6(host)
  const isMapped = groups?.slice(0, 6).join() === '0,0,0,0,0,65535'
  const numbers = quad ?? groups?.slice(isMapped ? 6 : 0)
  return numbers?.map((number) => number.toString(2).padStart(quad ? 8 : 16, '0')).join('')
}
