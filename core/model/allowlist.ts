import type { Member, Observation } from './member.ts'
import { hostOf, isErlangName, isNodeName, isShellSafe, type NodeName, parseIpv4, parseIpv6 } from './node-name.ts'
import { matches } from '../common/glob.ts'

/** The names that a distribution can take: those of Erlang nodes, or those that a shell does not evaluate. */
export type NameRule = 'erlang' | 'shell-safe'

/** Which nodes may be dialled, whatever a source lists. */
export interface Dialable {
  /** Addresses as CIDR blocks or one by one, and host names in which `*` stands for one label or a part of it. @default every host */
  readonly hosts?: readonly string[] | undefined
  /** Node names in which `*` stands for any characters. @default every name */
  readonly allow?: readonly string[] | undefined
  /** The names that the caller's distribution can take. @default every node name */
  readonly names?: NameRule | undefined
}

/** Why a node may not be dialled; undefined if it may. A listed address is dialled instead of the host in the name, so both must be inside. */
export function whyNotDialable(
  { node, address }: { node: NodeName; address?: Member['address'] },
  { hosts, allow, names }: Dialable,
): string | undefined {
  if (names === 'erlang' && !isErlangName(node)) return 'not an Erlang node name: it has a port or a special character'
  if (names === 'shell-safe' && !isShellSafe(node)) return 'unsafe as an argument of a program'
  if (allow?.some((pattern) => matches(pattern, node)) === false) return 'outside allow'
  const isInside = (host: string) => !hosts || hosts.some((entry) => includes(entry, host))
  return isInside(hostOf(node)) && (!address || isInside(address.host)) ? undefined : 'outside hosts'
}

/**
 * Returns an observation without the nodes that may not be dialled. Each of them gets a name that no node can have, so the plan skips it
 * and reports it. The own node always stays.
 */
export function withDialable<Given extends Observation>(
  observation: Given,
  rules: Dialable,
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

/** Whether `entry` can be in `hosts`: an address, a CIDR block, or a host name whose last label has a letter at its start. */
export function isHostEntry(entry: string): boolean {
  const [address = ''] = entry.split('/')
  const bits = bitsOf(address)
  if (bits === undefined) return /^([\w*-]+\.)*[a-z][\w*-]*$/i.test(entry)
  const length = entry.slice(address.length + 1)
  return entry === address || (/^\d+$/.test(length) && Number(length) <= bits.length)
}

function includes(entry: string, host: string): boolean {
  const [address = '', length = 128] = entry.split('/')
  const [block, bits] = [bitsOf(address), bitsOf(host)]
  // A name is never inside a block: whoever answers for it in DNS chooses its address.
  if (block ?? bits) {
    return block?.length === bits?.length && bits?.startsWith(block?.slice(0, Number(length)) ?? '') === true
  }
  const [labels, patterns] = [host, entry].map((name) => name.toLowerCase().split('.')) as [string[], string[]]
  return labels.length === patterns.length && patterns.every((pattern, index) => matches(pattern, labels[index] ?? ''))
}

/** Returns an address as 32 or 128 binary digits. An IPv4-mapped IPv6 address is the IPv4 address. Undefined for anything else. */
function bitsOf(host: string): string | undefined {
  const [quad, groups] = [parseIpv4(host), parseIpv6(host)]
  const isMapped = groups?.slice(0, 6).join() === '0,0,0,0,0,65535'
  const numbers = quad ?? groups?.slice(isMapped ? 6 : 0)
  return numbers?.map((number) => number.toString(2).padStart(quad ? 8 : 16, '0')).join('')
}
