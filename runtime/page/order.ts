import { hostOf, parseIpv6 } from '../../core/model/node-name.ts'

/** Sorts by node name as a person expects it: `app@10.0.0.9` comes before `app@10.0.0.10`. */
export function inAddressOrder<Item extends { readonly node: string }>(items: readonly Item[]): Item[] {
  const keyed = items.map((item) => ({ item, key: keyOf(item.node) }))
  keyed.sort((a, b) => (a.key < b.key ? -1 : Number(a.key > b.key)))
  return keyed.map(({ item }) => item)
}

/** The name with every number in decimal digits of the same width. */
function keyOf(node: string): string {
  const host = hostOf(node)
  const decimal = parseIpv6(host)?.join(':') ?? host
  return `${node.slice(0, -host.length)}${decimal}`.replace(/\d+/g, (digits) => digits.padStart(10, '0'))
}
