// Node names, and the addresses in them.
//
// A cluster may consist of programs that are not Erlang nodes, with names like `vpn@10.0.0.6:51820`. So sources, the registry, the plan and its
// state take every node name as data. Names come from outside, for example from anyone with a `register` token. Where a name could be
// evaluated, a narrower rule applies: `isErlangName` for BEAM nodes, and `isShellSafe` for the arguments of a program.

/** The full name of a node, `basename@host`: ASCII, at most 255 bytes, as in the Erlang distribution protocol. */
export type NodeName = string

/**
 * The pattern of a node name: printable ASCII without spaces on both sides of one `@`.
 * `nonode@nohost` is an Erlang node without distribution. An unspecified, multicast or broadcast address is not a host.
 */
export const NODE_NAME = /^(?!nonode@nohost$)[!-?A-~]+@(?![0:.]+$|2(2[4-9]|3\d|55)(\.\d+){3}$|[fF]{2}..:)[!-?A-~]+$/

/**
 * What an Erlang node name must match besides {@link NODE_NAME}. OTP accepts letters, digits, `_` and `-` before the `@`; a JavaScript node may
 * also have `.+%/?#`. The host is a name, an IPv4 address, or an IPv6 address, which has `::` or eight groups. It has no port.
 */
export const ERLANG_NAME = /^(?!-)[\w.+%/?#-]+@(\w[\w.-]*|\[?(?=.*::|([^:]+:){6})[\da-fA-F:.]+(%[\w.-]+)?\]?)$/

/** The pattern of an IPv4 address. Leading zeros are rejected, since some programs read them as octal. */
export const IPV4 = /^((25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(\.(?!$)|$)){4}$/

// Eight groups of four digits, the last two as an IPv4 address. Longer text could exhaust the stack when it is spread into arguments.
const MAX_IPV6_CHARACTERS = 45

/**
 * Whether `text` is a node name, such as `app@10.0.0.1`. It must match {@link NODE_NAME} and have at most 255 bytes.
 * It may contain quotes, so never put it into code.
 */
export function isNodeName(text: unknown): text is NodeName {
  return typeof text === 'string' && text.length <= 255 && NODE_NAME.test(text)
}

/** Whether `text` can be the name of a BEAM node or a JavaScript node. Every such name is also {@link isShellSafe}. */
export function isErlangName(text: unknown): boolean {
  return isNodeName(text) && ERLANG_NAME.test(text)
}

/**
 * Whether a name or a host is safe from injection in a shell command line, and in a quoted string of Elixir, Erlang or JSON. Neither the name
 * nor its host may look like a command-line option.
 */
export function isShellSafe(text: string): boolean {
  return !/[^!-~]|["$&'();<>\\`{|}]|(^|@)-/.test(text)
}

/** Returns the part before the `@`. */
export function basenameOf(node: NodeName): string {
  return node.slice(0, node.indexOf('@'))
}

/** Returns the part after the `@`. */
export function hostOf(node: NodeName): string {
  return node.slice(node.indexOf('@') + 1)
}

/**
 * Joins `basename@host`, with an IPv6 host in RFC 5952 form. The result may not be valid: check it with {@link isNodeName}.
 *
 * @example
 * nodeName('app', '[FD00:0::1]') // 'app@fd00::1'
 */
export function nodeName(basename: string, host: string): NodeName {
  return `${basename}@${canonicalHost(host)}`
}

/** Returns a host as written in a node name: IPv6 in RFC 5952 form without brackets, anything else unchanged. */
export function canonicalHost(host: string): string {
  const bare = host.startsWith('[') && host.endsWith(']') ? host.slice(1, -1) : host
  const groups = parseIpv6(bare)
  return groups === undefined ? bare : formatIpv6(groups)
}

/**
 * Parses an IPv6 address in any text form of RFC 4291 into eight 16-bit groups; undefined for anything else, also for an address with a
 * zone (`%eth0`).
 */
export function parseIpv6(text: string): number[] | undefined {
  if (text.length > MAX_IPV6_CHARACTERS || !text.includes(':')) return undefined
  const plain = text.replace(/(?<=:)[^:]+$/, (last) => {
    const [a = 0, b = 0, c = 0, d] = parseIpv4(last) ?? []
    return d === undefined ? last : hexOf([a * 256 + b, c * 256 + d])
  })
  const [left = [], right, ...more] = plain.split('::').map((part) => (part === '' ? [] : part.split(':')))
  // `::` stands for at least one group.
  const zeros = right && '0'.repeat(Math.max(1, 8 - left.length - right.length)).split('')
  const groups = [...left, ...(zeros ?? []), ...(right ?? [])]
  if (more.length > 0 || groups.length !== 8 || !groups.every((group) => /^[0-9a-f]{1,4}$/i.test(group)))
    return undefined
  return groups.map((group) => Number.parseInt(group, 16))
}

/** Parses an IPv4 address into four bytes; undefined for anything else. */
export function parseIpv4(text: string): number[] | undefined {
  return IPV4.test(text) ? text.split('.').map(Number) : undefined
}

function hexOf(groups: readonly number[]): string {
  return groups.map((group) => group.toString(16)).join(':')
}

/**
 * Formats an IPv6 address as RFC 5952 says: lower case, no leading zeros, the first longest run of zero groups as `::`, IPv4-mapped
 * addresses with dots.
 */
export function formatIpv6(groups: readonly number[]): string {
  const text = hexOf(groups)
  const [, high = 0, low = 0] = groups.slice(5)
  if (text.startsWith('0:0:0:0:0:ffff:')) return `::ffff:${high >> 8}.${high & 255}.${low >> 8}.${low & 255}`
  const [longest] = (text.match(/\b0(:0)+\b/g) ?? []).toSorted((a, b) => b.length - a.length)
  return longest === undefined ? text : text.replace(RegExp(`:?\\b${longest}\\b:?`), '::')
}

/** Whether a host is the loopback of this machine: `localhost`, or a loopback address, with or without brackets. */
export function isLoopback(host: string): boolean {
  const bare = canonicalHost(host)
  return /^localhost$/i.test(host) || bare === '::1' || parseIpv4(bare)?.[0] === 127
}
